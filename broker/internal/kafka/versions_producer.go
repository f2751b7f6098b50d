package kafka

import "github.com/weirmq/weir/broker/internal/acl"

// producerAPIs is the part of apis that inspects and resolves producer state on a partition leader.
var producerAPIs = []api{
	{key: 27, min: 1, max: 2, advertise: 1, finish: handleWriteTxnMarkers, access: markersAccess},
	{key: 61, min: 0, max: 0, advertise: 0, finish: handleDescribeProducers, access: needs(onTopics(acl.Read))},
}
