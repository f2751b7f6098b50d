package kafka

// quotaAPIs is the part of apis that manages client quotas.
var quotaAPIs = []api{
	{key: 48, min: 0, max: 1, advertise: 0, finish: handleDescribeClientQuotas},
	{key: 49, min: 0, max: 1, advertise: 0, finish: handleAlterClientQuotas},
}
