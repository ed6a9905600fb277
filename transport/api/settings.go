package api

// GetSettings returns the settings of a node, and what a change would delete. It changes nothing: UPDATE_BROKER_CONFIG
// does.
var GetSettings = declare(Operation[SettingsRequest, SettingsAnswer]{
	Code:            9120,
	Name:            "SETTINGS",
	ServedBy:        AskedNode,
	For:             ClusterReaders,
	WhileCatchingUp: true,
})

// SettingsRequest is the body of GetSettings.
type SettingsRequest struct {
	// Changes has values to assume, as UPDATE_BROKER_CONFIG takes them.
	Changes map[string]string `json:"changes,omitempty"`
}

// SettingsAnswer has a node's settings without the changes of the request.
type SettingsAnswer struct {
	NodeID   string        `json:"nodeId"`
	Settings []NodeSetting `json:"settings"`
	// Deletion is set if messages could be deleted with the changes that are kept without them.
	Deletion *Deletion `json:"deletion,omitempty"`
}

// NodeSetting is one setting of a node, with values as they are typed in its flag.
type NodeSetting struct {
	Name string `json:"name"`
	// Value is in effect. Own is from the node's flags, environment, file or defaults.
	Value string `json:"value"`
	Own   string `json:"own"`
	// ForCluster says that a value was set for the whole cluster.
	ForCluster bool `json:"forCluster,omitempty"`
	// Changes is "while running", "with a restart" or "never".
	Changes string `json:"changes"`
}

// Deletion is what retention would delete of the present log.
type Deletion struct {
	Bytes    int64 `json:"bytes"`
	LogBytes int64 `json:"logBytes"`
	// NewestMillis is the store time of the newest message that would be deleted. BeginsMillis is when the deletion
	// would begin, or 0 for at once. Both are Unix milliseconds.
	NewestMillis int64     `json:"newestMillis,omitempty"`
	BeginsMillis int64     `json:"beginsMillis,omitempty"`
	Unread       *LossList `json:"unread,omitempty"`
	// Tiered says that the topics which outlive the log move to the bucket instead.
	Tiered bool `json:"tiered,omitempty"`
	// EndsTiering says that the changes turn tiered storage off. The topics in Unkept then lose their guarantee.
	EndsTiering bool     `json:"endsTiering,omitempty"`
	Unkept      []string `json:"unkept,omitempty"`
}
