package kafka

import "github.com/weirmq/weir/broker/internal/acl"

// quotaAPIs is the part of apis that manages client quotas.
var quotaAPIs = []api{
	{key: 48, min: 0, max: 1, advertise: 0, finish: handleDescribeClientQuotas, access: describeClusterConfigs},
	{key: 49, min: 0, max: 1, advertise: 0, finish: handleAlterClientQuotas, access: needs(onCluster(acl.AlterConfigs))},
}
