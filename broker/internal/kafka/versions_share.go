package kafka

// shareAPIs is the part of apis that delivers records to share groups and manages their offsets.
var shareAPIs = []api{
	{key: 78, min: 1, max: 2, advertise: 1, finish: handleShareFetch, access: readGroup},
	{key: 79, min: 1, max: 2, advertise: 1, finish: handleShareAcknowledge, access: readGroup},
	{key: 90, min: 0, max: 1, advertise: 0, finish: handleDescribeShareGroupOffsets, access: needs(onGroupOffsets)},
	{key: 91, min: 0, max: 0, advertise: 0, finish: handleAlterShareGroupOffsets, access: commitAccess},
	{key: 92, min: 0, max: 0, advertise: 0, finish: handleDeleteShareGroupOffsets, access: deleteOffsetAccess},
}
