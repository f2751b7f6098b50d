package kafka

// groupAPIs is the part of apis that the group coordinator serves.
var groupAPIs = []api{
	{key: 8, min: 2, max: 10, advertise: 2, finish: handleOffsetCommit},
	{key: 9, min: 1, max: 10, advertise: 1, finish: handleOffsetFetch},
	{key: 10, min: 0, max: 6, advertise: 0, finish: handleFindCoordinator},
	{key: 11, min: 0, max: 9, advertise: 0, finish: handleJoinGroup},
	{key: 12, min: 0, max: 4, advertise: 0, finish: handleHeartbeat},
	{key: 13, min: 0, max: 5, advertise: 0, finish: handleLeaveGroup},
	{key: 14, min: 0, max: 5, advertise: 0, finish: handleSyncGroup},
	{key: 15, min: 0, max: 6, advertise: 0, finish: handleDescribeGroups},
	{key: 16, min: 0, max: 5, advertise: 0, finish: handleListGroups},
	{key: 28, min: 0, max: 6, advertise: 0, finish: handleTxnOffsetCommit},
	{key: 42, min: 0, max: 3, advertise: 0, finish: handleDeleteGroups},
	{key: 47, min: 0, max: 0, advertise: 0, finish: handleOffsetDelete},
	{key: 68, min: 0, max: 1, advertise: 0, finish: handleConsumerGroupHeartbeat},
	{key: 69, min: 0, max: 1, advertise: 0, finish: handleConsumerGroupDescribe},
	{key: 76, min: 1, max: 1, advertise: 1, finish: handleShareGroupHeartbeat},
	{key: 77, min: 1, max: 1, advertise: 1, finish: handleShareGroupDescribe},
}
