package mutant

// The mutants of RocketMQ's consumer groups, and of delays in a Kafka topic.
const (
	GroupFilterIgnored     ID = "group-filter-ignored"
	GroupFilterRestarts    ID = "group-filter-restarts"
	GroupPollFilters       ID = "group-poll-filters"
	GroupStartsAtLatest    ID = "group-starts-at-latest"
	GroupKeyIgnored        ID = "group-key-ignored"
	GroupPushesWholeKey    ID = "group-pushes-whole-key"
	GroupLimitIgnored      ID = "group-limit-ignored"
	GroupFirstDeadDropped  ID = "group-first-dead-dropped"
	TopicDelayShort        ID = "topic-delay-short"
	TopicDelayConfirmsSoon ID = "topic-delay-confirms-soon"
	HalfEndsTwice          ID = "half-ends-twice"
	HalfAppendedTwice      ID = "half-appended-twice"
	HalfCheckedOnce        ID = "half-checked-once"
)

func queueGroups() []Bug {
	return []Bug{
		{GroupFilterIgnored, inLeader, "rule 83", "a consumer group gets the messages that its tags reject"},
		{GroupFilterRestarts, inQueueDef, "rule 83", "a consumer group starts anew with each filter"},
		{GroupStartsAtLatest, inQueueing, "rule 83", "a new consumer group skips the records that its topic has"},
		{GroupKeyIgnored, inLeader, "rule 83", "a consumer group delivers a message group in any order"},
		{GroupPushesWholeKey, inQueue, "rule 83", "a push consumer gets several messages of a message group at once"},
		{GroupLimitIgnored, inLeader, "rule 83", "a consumer group retries beyond its limit"},
		{GroupFirstDeadDropped, inLeader, "rule 83", "a dead letter is dropped while its topic does not exist"},
		{TopicDelayShort, inQueueing, "rule 84", "a Kafka topic gets a delayed message after an eighth of its delay"},
		{TopicDelayConfirmsSoon, inQueueing, "rule 84", "a delayed message is confirmed before it is durable"},
		{HalfEndsTwice, inLeader, "rule 84", "a commit appends a message whose transaction has ended"},
		{HalfAppendedTwice, inLeader, "rule 84", "one commit appends its message twice"},
		{HalfCheckedOnce, inLeader, "rule 84", "a half message is given up after one check"},
	}
}

// coveredQueueGroups need a subscription that changes its tags, after which no checker could say what was due.
func coveredQueueGroups() []Guarded {
	return []Guarded{
		{Bug{GroupPollFilters, inLeader, "rule 83", "a long poll drops the messages that its filter rejects"},
			"broker/messaging/rocketmq", "TestALongPollDropsNothingThatItsFilterRejects"},
	}
}
