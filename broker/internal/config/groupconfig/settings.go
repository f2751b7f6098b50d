package groupconfig

import (
	"math"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

// Names of the settings that the broker acts on.
const (
	consumerSession   = "consumer.session.timeout.ms"
	consumerHeartbeat = "consumer.heartbeat.interval.ms"
	shareSession      = "share.session.timeout.ms"
	shareHeartbeat    = "share.heartbeat.interval.ms"
	recordLock        = "share.record.lock.duration.ms"
	deliveryLimit     = "share.delivery.count.limit"
	maxRecordLocks    = "share.partition.max.record.locks"
	offsetReset       = "share.auto.offset.reset"
	isolationLevel    = "share.isolation.level"
	renewEnable       = "share.renew.acknowledge.enable"
)

const (
	hourMs = 3_600_000

	noBatching    = "No effect: the coordinator computes an assignment as soon as the group changes."
	noDeadLetters = "Not supported: share groups have no dead-letter queue."
)

var (
	sessionRange   = between(1000, hourMs)
	heartbeatRange = between(10, hourMs)
	natural        = between(0, math.MaxInt32)
	resetDomain    = topicconfig.NewDomain(topicconfig.String, "earliest, latest or by_duration:PnDTnHnMn.nS",
		func(v string) (string, bool) {
			_, _, ok := parseReset(v)
			return v, ok
		})
	noTopic = topicconfig.NewDomain(topicconfig.String, "no value, because dead-letter queues are not supported",
		func(v string) (string, bool) { return v, v == "" })
)

// Settings lists the group settings that Kafka describes, sorted by name. It is read-only.
var Settings = []topicconfig.Setting{
	inherited("consumer.assignment.interval.ms", "1000", natural, noBatching),
	inherited(consumerHeartbeat, "5000", heartbeatRange, "How often members of a consumer group send heartbeats."),
	inherited(consumerSession, "45000", sessionRange, "How long a consumer group keeps a member without a heartbeat."),
	own("errors.deadletterqueue.copy.record.enable", "false", topicconfig.Flag(), noDeadLetters),
	own("errors.deadletterqueue.topic.name", "", noTopic, noDeadLetters),
	inherited("share.assignment.interval.ms", "1000", natural, noBatching),
	own(offsetReset, "latest", resetDomain, "Where a share group starts in a partition that it has not read before."),
	inherited(deliveryLimit, "5", between(2, 25), "How often a record is delivered before it is archived."),
	inherited(shareHeartbeat, "5000", heartbeatRange, "How often members of a share group send heartbeats."),
	own(isolationLevel, "read_uncommitted", topicconfig.Enum("read_committed", "read_uncommitted"),
		"With read_committed, a share group gets transactional records only once they are committed."),
	inherited(maxRecordLocks, "2000", between(100, 10_000), "How many records of a partition may be in flight."),
	inherited(recordLock, "30000", between(1000, hourMs), "How long a member may hold a record before redelivery."),
	own(renewEnable, "true", topicconfig.Flag(), "Whether members may renew their record locks."),
	inherited(shareSession, "45000", sessionRange, "How long a share group keeps a member without a heartbeat."),
	inherited("streams.assignment.interval.ms", "1000", natural, noBatching),
	own("streams.assignor.name", "sticky", topicconfig.Enum("sticky"), "The task assignor of a streams group."),
	inherited(streamsHeartbeat, "5000", heartbeatRange, "How often members of a streams group send heartbeats."),
	inherited(streamsDelay, "3000", natural, "How long an empty streams group waits for more members."),
	inherited(streamsStandbys, "0", natural, "How many standby replicas each task with state gets."),
	inherited(streamsTags, "", tagsDomain, "Client tags that members are told to set. The assignor ignores them."),
	inherited(streamsSession, "45000", sessionRange, "How long a streams group keeps a member without a heartbeat."),
}

// own returns a setting that only a group can set: no broker setting supplies its default.
func own(name, value string, domain topicconfig.Domain, doc string) topicconfig.Setting {
	return topicconfig.Setting{Name: name, Synonym: name, Default: value, Domain: domain, Doc: doc}
}

// inherited returns a setting whose default Kafka takes from a broker setting.
func inherited(name, value string, domain topicconfig.Domain, doc string) topicconfig.Setting {
	s := own(name, value, domain, doc)
	s.Synonym = "group." + name
	return s
}

func between(least, most int64) topicconfig.Domain {
	return topicconfig.Range(topicconfig.Int, least, most)
}
