package broker

// LookForFewStates has a broker that opens nothing look for n states at a time where the store may be needed.
func (b *Broker) LookForFewStates(n int64) { b.replicas.LimitStoreLookups(n) }
