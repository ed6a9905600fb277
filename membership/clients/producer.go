package clients

// LearnProducer registers a producer that a half message names, unless the connection is registered
// already, and reports whether it did. Heartbeats may come 30 s after the first message. Known
// producers cost no allocation.
func (r *Registry) LearnProducer(group []byte, c Client) bool {
	id := c.Conn.ID()
	r.mu.RLock()
	known := r.mu.producers[string(group)][id] != nil
	r.mu.RUnlock()
	if known {
		return false
	}
	return r.register(Heartbeat{Client: c, Producers: []string{string(group)}}, "") // its client id is not known
}
