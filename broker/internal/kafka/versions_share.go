package kafka

// shareAPIs is the part of apis that delivers records to share groups and manages their offsets.
var shareAPIs = []api{
	{key: 78, min: 1, max: 2, advertise: 1, finish: handleShareFetch},
	{key: 79, min: 1, max: 2, advertise: 1, finish: handleShareAcknowledge},
	{key: 90, min: 0, max: 1, advertise: 0, finish: handleDescribeShareGroupOffsets},
	{key: 91, min: 0, max: 0, advertise: 0, finish: handleAlterShareGroupOffsets},
	{key: 92, min: 0, max: 0, advertise: 0, finish: handleDeleteShareGroupOffsets},
}
