package remoting

// Connection is a client's connection as tools see it.
type Connection struct {
	ClientAddr string `json:"clientAddr"`
	ClientID   string `json:"clientId"`
	Language   string `json:"language"`
	Version    int32  `json:"version"`
}

// ProducerConnections is the answer to GET_PRODUCER_CONNECTION_LIST.
type ProducerConnections struct {
	ConnectionSet []Connection `json:"connectionSet"`
}

// ConsumerConnections is the answer to GET_CONSUMER_CONNECTION_LIST.
type ConsumerConnections struct {
	ConnectionSet     []Connection                `json:"connectionSet"`
	ConsumeFromWhere  string                      `json:"consumeFromWhere"`
	ConsumeType       string                      `json:"consumeType"`
	MessageModel      string                      `json:"messageModel"`
	SubscriptionTable map[string]SubscriptionData `json:"subscriptionTable"`
}

// ProducerInfo is an entry of AllProducers.
type ProducerInfo struct {
	ClientID   string `json:"clientId"`
	Language   string `json:"language"`
	LastUpdate int64  `json:"lastUpdateTimestamp"`
	RemoteIP   string `json:"remoteIP"`
	Version    int32  `json:"version"`
}

// AllProducers is the answer to GET_ALL_PRODUCER_INFO. Its keys are producer groups.
type AllProducers struct {
	Data map[string][]ProducerInfo `json:"data"`
}
