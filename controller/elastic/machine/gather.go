package machine

// The balancer gathers all leaders on one broker only below these limits, and the cost model assumes the same.
const (
	// GatherTargetShare is the broker's egress, as a share of its target utilisation. The leaders are spread again at one
	// and a half times as much, which is still below the target.
	GatherTargetShare = 0.6
	// GatherPartitions is the partitions of the cluster, all of which one failover has to recover.
	GatherPartitions = 1000
)
