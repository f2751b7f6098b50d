package broker

import (
	"time"

	"github.com/weirmq/weir/controller/clustersettings"
)

// SharedSettings returns the fields that must agree across a cluster, with defaults in place of zero limits.
func (c *Config) SharedSettings() clustersettings.Values {
	v := clustersettings.Defaults()
	set := func(id clustersettings.ID, n int64) {
		if n > 0 {
			v[id] = n
		}
	}
	setDuration := func(id clustersettings.ID, d time.Duration) { set(id, d.Milliseconds()) }
	setDuration(clustersettings.Retention, c.Retention.Age)
	set(clustersettings.RetentionBytes, c.Retention.Bytes)
	set(clustersettings.Partitions, int64(c.Partitions))
	setDuration(clustersettings.OffsetRetention, c.Groups.OffsetRetention)
	setDuration(clustersettings.MinSession, c.Groups.MinSession)
	setDuration(clustersettings.MaxSession, c.Groups.MaxSession)
	setDuration(clustersettings.ConsumerSession, c.Groups.ConsumerSession)
	setDuration(clustersettings.ConsumerHeartbeat, c.Groups.ConsumerHeartbeat)
	v[clustersettings.InitialDelay] = max(c.GroupInitialDelay.Milliseconds(), 0)
	if !c.AutoCreate {
		v[clustersettings.AutoCreate] = 0
	}
	for id := range clustersettings.Table {
		if n, given := c.SettingValues[clustersettings.ID(id)]; given {
			v[id] = n
		}
	}
	return v
}

func (c *Config) settings() *clustersettings.View {
	if c.Settings != nil {
		return c.Settings
	}
	return clustersettings.Fixed(c.SharedSettings())
}

// walBudget returns the request budget that the operator has set for object WALs, or 0. It takes no lock.
func (b *Broker) walBudget() float64 {
	budget := clustersettings.PutsPerSecond(b.topics.AppliedSettings().Values[clustersettings.WALBudget])
	if budget == 0 && b.cfg.WALLingerIsBudget && b.cfg.WALLinger > 0 {
		return 1 / b.cfg.WALLinger.Seconds()
	}
	return budget
}
