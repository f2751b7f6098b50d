package probe

// Points of dormant partitions.
var (
	BrokerDormant         = define("broker.an idle partition was left dormant")
	BrokerDormantFetched  = define("broker.a fetch at the end of a dormant partition was served")
	BrokerDormantWoken    = define("broker.a dormant partition woke")
	BrokerDormantDemanded = define("broker.a request woke a dormant partition")
	BrokerDormantWarmed   = define("broker.a dormant partition opened in the background")
	BrokerBatchHeld       = define("broker.a batch was held until its partition opened")
	BrokerDormantDue      = define("broker.retention or compaction woke a dormant partition")
	MetadataUnusedDropped = define("metadata.a range without records was dropped")
)
