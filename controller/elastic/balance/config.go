package balance

import "time"

// Config configures the balancer. The zero value enables it with the defaults.
type Config struct {
	Disabled bool
	// KeepConnections says that only partitions move, and no connection is ended to relieve a broker.
	KeepConnections bool
	// GatherBelow is the bytes produced per second in the whole cluster below which one broker leads all partitions;
	// 0 = never.
	GatherBelow int64
	// Interval is the time between two load polls, for the autoscaler too; 0 = load.DefaultInterval.
	Interval time.Duration
}
