package check

// ResourceOperations lists the operations that Kafka supports on each type of resource.
var ResourceOperations = map[ResourceType][]ACLOperation{
	OnTopic: {MayRead, MayWrite, MayCreate, MayDelete, MayAlter, MayDescribe, MayDescribeConfigs, MayAlterConfigs},
	OnGroup: {MayRead, MayDelete, MayDescribe, MayDescribeConfigs, MayAlterConfigs},
	OnCluster: {
		MayCreate, MayAlter, MayDescribe, MayClusterAction, MayDescribeConfigs, MayAlterConfigs, MayIdempotentWrite,
	},
	OnTransactionalID: {MayWrite, MayDescribe},
}

// aclRule is an operation that a request needs on its resource of one type.
type aclRule struct {
	resource    ResourceType
	op          ACLOperation
	orCluster   ACLOperation // on the cluster, it is enough too
	orSomeTopic ACLOperation // on any topic, it is enough too
	denial      int16        // if it is not the resource type's error code
}

func topicRule(op ACLOperation) aclRule       { return aclRule{resource: OnTopic, op: op} }
func groupRule(op ACLOperation) aclRule       { return aclRule{resource: OnGroup, op: op} }
func clusterRule(op ACLOperation) aclRule     { return aclRule{resource: OnCluster, op: op} }
func transactionRule(op ACLOperation) aclRule { return aclRule{resource: OnTransactionalID, op: op} }

func (r aclRule) orOnCluster(op ACLOperation) aclRule {
	r.orCluster = op
	return r
}

var deleteTopicRule = topicRule(MayDelete).orOnCluster(MayDelete)

// apiRules has what Kafka requires for each API, in the order of its checks. A word after the name is a variant.
var apiRules = map[string][]aclRule{
	"Produce":                 {transactionRule(MayWrite), topicRule(MayWrite)},
	"Fetch":                   {topicRule(MayRead)},
	"Fetch replica":           {{resource: OnCluster, op: MayClusterAction, denial: TopicDenied}},
	"ListOffsets":             {topicRule(MayDescribe)},
	"Metadata":                {topicRule(MayDescribe)},
	"Metadata create":         {topicRule(MayDescribe), topicRule(MayCreate).orOnCluster(MayCreate)},
	"DescribeTopicPartitions": {topicRule(MayDescribe)},
	"DescribeProducers":       {topicRule(MayRead)},
	"OffsetForLeaderEpoch":    {topicRule(MayDescribe).orOnCluster(MayClusterAction)},
	"CreateTopics":            {topicRule(MayCreate).orOnCluster(MayCreate)},
	"CreateTopics configs":    {topicRule(MayDescribeConfigs)},
	"CreatePartitions":        {topicRule(MayAlter)},
	"DeleteTopics":            {topicRule(MayDescribe).orOnCluster(MayDelete), deleteTopicRule},
	"DeleteTopics id":         {deleteTopicRule},
	"DeleteRecords":           {topicRule(MayDelete)},

	"DescribeConfigs":                {groupRule(MayDescribeConfigs), topicRule(MayDescribeConfigs)},
	"DescribeConfigs broker":         {clusterRule(MayDescribeConfigs)},
	"AlterConfigs":                   {groupRule(MayAlterConfigs), topicRule(MayAlterConfigs)},
	"AlterConfigs broker":            {clusterRule(MayAlterConfigs)},
	"IncrementalAlterConfigs":        {groupRule(MayAlterConfigs), topicRule(MayAlterConfigs)},
	"IncrementalAlterConfigs broker": {clusterRule(MayAlterConfigs)},
	"ListConfigResources":            {clusterRule(MayDescribeConfigs)},

	"FindCoordinator":           {transactionRule(MayDescribe), groupRule(MayDescribe)},
	"OffsetCommit":              {groupRule(MayRead), topicRule(MayRead)},
	"OffsetFetch":               {groupRule(MayDescribe), topicRule(MayDescribe)},
	"OffsetDelete":              {groupRule(MayDelete), topicRule(MayRead)},
	"JoinGroup":                 {groupRule(MayRead)},
	"SyncGroup":                 {groupRule(MayRead)},
	"Heartbeat":                 {groupRule(MayRead)},
	"LeaveGroup":                {groupRule(MayRead)},
	"DescribeGroups":            {groupRule(MayDescribe)},
	"ListGroups":                {groupRule(MayDescribe).orOnCluster(MayDescribe)},
	"DeleteGroups":              {groupRule(MayDelete)},
	"ConsumerGroupHeartbeat":    {groupRule(MayRead), topicRule(MayDescribe)},
	"ConsumerGroupDescribe":     {groupRule(MayDescribe)},
	"ShareGroupHeartbeat":       {groupRule(MayRead), topicRule(MayDescribe)},
	"ShareGroupDescribe":        {groupRule(MayDescribe)},
	"ShareFetch":                {groupRule(MayRead), topicRule(MayRead)},
	"ShareAcknowledge":          {groupRule(MayRead), topicRule(MayRead)},
	"DescribeShareGroupOffsets": {groupRule(MayDescribe), topicRule(MayDescribe)},
	"AlterShareGroupOffsets":    {groupRule(MayRead), topicRule(MayRead)},
	"DeleteShareGroupOffsets":   {groupRule(MayDelete), topicRule(MayRead)},

	"InitProducerID":            {transactionRule(MayWrite)},
	"InitProducerID idempotent": {{resource: OnCluster, op: MayIdempotentWrite, orSomeTopic: MayWrite}},
	"AddPartitionsToTxn":        {transactionRule(MayWrite), topicRule(MayWrite)},
	"AddPartitionsToTxn broker": {clusterRule(MayClusterAction)},
	"AddOffsetsToTxn":           {transactionRule(MayWrite), groupRule(MayRead)},
	"TxnOffsetCommit":           {transactionRule(MayWrite), groupRule(MayRead), topicRule(MayRead)},
	"EndTxn":                    {transactionRule(MayWrite)},
	"WriteTxnMarkers":           {clusterRule(MayClusterAction).orOnCluster(MayAlter)},
	"DescribeTransactions":      {transactionRule(MayDescribe)},
	"ListTransactions":          {transactionRule(MayDescribe)},

	"DescribeCluster":              {clusterRule(MayDescribe)}, // for the authorized operations
	"DescribeLogDirs":              {clusterRule(MayDescribe)},
	"DescribeQuorum":               {clusterRule(MayDescribe)},
	"ListPartitionReassignments":   {clusterRule(MayDescribe)},
	"AlterPartitionAssignments":    {clusterRule(MayAlter)},
	"AlterReplicaLogDirs":          {clusterRule(MayAlter)},
	"ElectLeaders":                 {clusterRule(MayAlter)},
	"UpdateFeatures":               {clusterRule(MayAlter)},
	"UnregisterBroker":             {clusterRule(MayAlter)},
	"AddRaftVoter":                 {clusterRule(MayAlter)},
	"RemoveRaftVoter":              {clusterRule(MayAlter)},
	"UnregisterController":         {clusterRule(MayAlter)},
	"DescribeACLs":                 {clusterRule(MayDescribe)},
	"CreateACLs":                   {clusterRule(MayAlter)},
	"DeleteACLs":                   {clusterRule(MayAlter)},
	"DescribeUserSCRAMCredentials": {clusterRule(MayDescribe)},
	"AlterUserSCRAMCredentials":    {clusterRule(MayAlter)},
	"DescribeClientQuotas":         {clusterRule(MayDescribeConfigs)},
	"AlterClientQuotas":            {clusterRule(MayAlterConfigs)},
}
