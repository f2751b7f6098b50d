package group

import "time"

// Config holds the settings of a coordinator; Kafka's names in the comments.
type Config struct {
	InitialDelay   time.Duration // group.initial.rebalance.delay.ms: an empty group waits for more members
	SessionMin     time.Duration // group.min.session.timeout.ms
	SessionMax     time.Duration // group.max.session.timeout.ms
	NewMemberJoin  time.Duration // how long a new member's first join may be parked
	Retention      time.Duration // offsets.retention.minutes, counted from when the group is empty
	MaxMembers     int           // group.max.size
	MaxGroups      int           // of one coordinator partition; more get NotAvailable
	MaxMetadata    int           // offset.metadata.max.bytes
	MaxRecordBytes int           // largest record; must fit an append to the log
	MaxState       int           // largest snapshot of a coordinator partition; must fit one as well

	ConsumerSession   time.Duration // group.consumer.session.timeout.ms
	ConsumerHeartbeat time.Duration // group.consumer.heartbeat.interval.ms
	ShareSession      time.Duration // group.share.session.timeout.ms
	ShareHeartbeat    time.Duration // group.share.heartbeat.interval.ms

	MaxConsumerMembers int // group.consumer.max.size; 0 = MaxMembers
	MaxShareMembers    int // group.share.max.size; 0 = MaxMembers
}

// DefaultConfig is Kafka's, with bounds where Kafka has none.
func DefaultConfig() Config {
	return Config{
		InitialDelay:   3 * time.Second,
		SessionMin:     6 * time.Second,
		SessionMax:     30 * time.Minute,
		NewMemberJoin:  5 * time.Minute,
		Retention:      7 * 24 * time.Hour,
		MaxMembers:     2000,
		MaxGroups:      100_000,
		MaxMetadata:    4096,
		MaxRecordBytes: 4 << 20,
		MaxState:       15 << 20,

		ConsumerSession:   45 * time.Second,
		ConsumerHeartbeat: 5 * time.Second,
		ShareSession:      45 * time.Second,
		ShareHeartbeat:    5 * time.Second,
	}
}

// Timeouts are the fields of Config that can change while a coordinator runs.
type Timeouts struct {
	InitialDelay, SessionMin, SessionMax, Retention time.Duration
	ConsumerSession, ConsumerHeartbeat              time.Duration
	ShareSession, ShareHeartbeat                    time.Duration

	MaxMembers, MaxConsumerMembers, MaxShareMembers, MaxMetadata int
}

// WithTimeouts returns c with other timeouts.
func (c Config) WithTimeouts(t Timeouts) Config {
	c.InitialDelay, c.Retention = t.InitialDelay, t.Retention
	c.SessionMin, c.SessionMax = t.SessionMin, t.SessionMax
	c.ConsumerSession, c.ConsumerHeartbeat = t.ConsumerSession, t.ConsumerHeartbeat
	c.ShareSession, c.ShareHeartbeat = t.ShareSession, t.ShareHeartbeat
	c.MaxMembers, c.MaxMetadata = t.MaxMembers, t.MaxMetadata
	c.MaxConsumerMembers, c.MaxShareMembers = t.MaxConsumerMembers, t.MaxShareMembers
	return c
}

// SetTimeouts changes the timeouts of later events. Deadlines that are already set stay.
func (c *Coordinator) SetTimeouts(t Timeouts) { c.cfg = c.cfg.WithTimeouts(t) }
