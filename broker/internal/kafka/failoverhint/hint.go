package failoverhint

// Hint is what a broker does to tell one connection of a failover.
type Hint uint8

// The hints, from the gentlest.
const (
	None Hint = iota
	// WithdrawAddress adds to a successful Produce response an address for the lost broker at which nobody listens. The
	// client closes only its connection to that broker, and goes on as if the broker's process had been killed.
	WithdrawAddress
	// RefusePartition fails one partition of a Fetch or Produce request with NOT_LEADER_OR_FOLLOWER, as a move does. The
	// client asks for metadata, and retries.
	RefusePartition
	// Close ends the connection, once every request that the broker has begun has its response.
	Close
	// Rebootstrap fails a Metadata request with REBOOTSTRAP_REQUIRED. The client closes its connections to all brokers
	// that it knows, and starts again from its bootstrap addresses.
	Rebootstrap
)

// Occasion is a moment at which a broker can give a hint.
type Occasion uint8

// The occasions.
const (
	FetchRequest Occasion = iota
	ProduceRequest
	ProduceResponse
	// MetadataRequest is one of a version that has a top-level error code.
	MetadataRequest
	// Idle means that the connection has had no request for IdleAfter. That is how a producer looks whose buffer is full
	// of records for the lost broker.
	Idle
)

// Situation is what a hint depends on, beside the client and the occasion.
type Situation struct {
	// Reconnected means that the connection was opened after the broker was fenced.
	Reconnected bool
	// BootstrapLive means that every broker behind the clients' bootstrap addresses is known and live.
	BootstrapLive bool
}

// HintAt returns the hint for an occasion, or None if the client has to wait for another one.
func (c Client) HintAt(occasion Occasion, s Situation) Hint {
	if c.some(sendsUnacknowledged) {
		return None
	}
	// A new connection may replace one that was closed as idle. It may also belong to a client that never knew the lost
	// broker, and that would keep the withdrawn address for good unless it drops unlisted brokers.
	if occasion == ProduceResponse && c.all(librdkafka|readsEndpoints) && (!s.Reconnected || c.all(dropsUnlisted)) {
		return WithdrawAddress
	}
	// The other hints can make the client reconnect, so giving them to new connections would repeat them without end.
	if s.Reconnected {
		return None
	}
	switch {
	case occasion == FetchRequest && c.some(java|librdkafka|franzGo):
		return RefusePartition
	case occasion == Idle && c.all(librdkafka|produces|dropsUnlisted):
		return Close
	// After a refusal, franz-go would stop the partition until its next metadata, which can be 5 s away.
	case occasion == ProduceRequest && c.all(franzGo) && c.retriesSafely():
		return Close
	case c.Rebootstraps() && s.BootstrapLive:
		return c.javaProducerHint(occasion)
	}
	return None
}

// javaProducerHint takes two steps: the first makes the producer ask any broker for metadata, and that broker tells it
// to bootstrap again.
func (c Client) javaProducerHint(occasion Occasion) Hint {
	switch {
	case occasion == MetadataRequest:
		return Rebootstrap
	case !c.all(fromKafka4):
		return None
	case occasion == ProduceRequest:
		return RefusePartition
	case occasion == Idle:
		return Close
	}
	return None
}
