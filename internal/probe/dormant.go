package probe

// Points of dormant partitions.
var (
	BrokerDormant         = define("broker.an idle partition was left dormant")
	BrokerDormantFetched  = define("broker.a fetch at the end of a dormant partition was served")
	BrokerDormantWoken    = define("broker.a dormant partition woke")
	BrokerDormantDue      = define("broker.retention or compaction woke a dormant partition")
	MetadataUnusedDropped = define("metadata.a range without records was dropped")
)
