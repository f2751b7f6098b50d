package coordinator

import (
	"cmp"
	"time"

	"github.com/weirmq/weir/broker/group"
	"github.com/weirmq/weir/broker/internal/groupconfig"
	"github.com/weirmq/weir/metadata"
)

// Settings are the server's settings for groups.
type Settings struct {
	InitialDelay time.Duration // how long an empty classic group waits for more members
	Timeouts
}

// Timeouts mirrors broker.GroupTimeouts.
type Timeouts struct {
	MinSession, MaxSession             time.Duration
	OffsetRetention                    time.Duration
	ConsumerSession, ConsumerHeartbeat time.Duration
}

func (s Settings) config() group.Config {
	c := group.DefaultConfig()
	c.InitialDelay = s.InitialDelay
	c.SessionMin, c.SessionMax = cmp.Or(s.MinSession, c.SessionMin), cmp.Or(s.MaxSession, c.SessionMax)
	c.Retention = cmp.Or(s.OffsetRetention, c.Retention)
	c.ConsumerSession = cmp.Or(s.ConsumerSession, c.ConsumerSession)
	c.ConsumerHeartbeat = cmp.Or(s.ConsumerHeartbeat, c.ConsumerHeartbeat)
	return c
}

// HasNewestFormat reports whether the cluster's feature level allows the records that need snapshot version 3.
func (gs *Groups) HasNewestFormat() (ok bool) {
	gs.member.Meta.Read(func(s *metadata.State) { ok = s.Level() >= metadata.LevelElastic })
	return ok
}

// HasTransactionLevel reports whether the cluster's feature level allows transactions and share groups.
func (gs *Groups) HasTransactionLevel() (ok bool) {
	gs.member.Meta.Read(func(s *metadata.State) { ok = s.Level() >= metadata.LevelTransactions })
	return ok
}

// Overrides returns the timeouts that are set for one group. Call it without a partition's mutex.
func (gs *Groups) Overrides(id string) group.Overrides {
	var c groupconfig.Config
	gs.member.Meta.Read(func(s *metadata.State) { c = groupconfig.Lookup(s, id) })
	return group.Overrides{
		ConsumerSession: c.ConsumerSession, ConsumerHeartbeat: c.ConsumerHeartbeat,
		ShareSession: c.ShareSession, ShareHeartbeat: c.ShareHeartbeat,
	}
}
