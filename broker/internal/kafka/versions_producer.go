package kafka

// producerAPIs is the part of apis that inspects and resolves producer state on a partition leader.
var producerAPIs = []api{
	{key: 27, min: 1, max: 2, advertise: 1, finish: handleWriteTxnMarkers},
	{key: 61, min: 0, max: 0, advertise: 0, finish: handleDescribeProducers},
}
