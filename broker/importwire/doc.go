// Package importwire defines the requests with which weir import copies topics and groups from Kafka at their offsets.
// They extend Kafka's requests, so they share a connection's login, tenant and quotas. The package does no I/O. See
// docs/internals/format/import.md.
//
// The copier keeps no state. It resumes from what these requests tell it:
//
//	To                             Send                          Built with
//	create, describe or promote    DescribeCluster, any broker   Request.Kafka, ResultOf
//	find where a partition's       ListOffsets, the leader       PositionTimestamp, PositionOf
//	copy ends
//	copy records                   Produce, the leader           Append.Partition, Chain.Mark
//	follow the source's log start  DeleteRecords, the leader     nothing; an importing topic allows it even if compacted
//	follow the source's settings   IncrementalAlterConfigs       nothing
//	copy a group's offsets         OffsetCommit, the coordinator MarkCommit
//	ask whether a group is in use  OffsetFetch, the coordinator  Tag on a group, which has it in the response if so
package importwire

// Tag is the tagged field that marks a Kafka request as part of an import.
const Tag = 0x77696d70 // "wimp"
