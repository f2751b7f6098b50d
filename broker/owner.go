package broker

// This file holds what the node that owns a broker needs to guard and back up the object store.

// Abort ends a started broker at once: it closes every connection, and Failed returns err.
func (b *Broker) Abort(err error) {
	b.fail(err)
	b.cancel()
}

// DurableEnds returns, by stream, the offset after the last durable record of each partition that the broker has
// open. After Stop it has acknowledged nothing beyond them.
func (b *Broker) DurableEnds() map[uint64]int64 { return b.durableEnds() }
