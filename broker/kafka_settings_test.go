package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/brokerconfig"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/harness/optiontable"
	"github.com/weirmq/weir/internal/host"
)

// These are the settings of Kafka 4.4, each with a value other than its default.
var (
	kafkaTopicSettings = []optiontable.Row{
		optiontable.Honours("", optiontable.Named(`cleanup.policy=compact,delete delete.retention.ms=7
			max.compaction.lag.ms=77
			max.decompressed.message.bytes=7 max.message.bytes=7 message.timestamp.after.max.ms=7
			message.timestamp.before.max.ms=7 message.timestamp.type=LogAppendTime min.cleanable.dirty.ratio=0.7
			min.compaction.lag.ms=7 retention.bytes=7 retention.ms=7`)),
		optiontable.Honours("They decide when compaction is due", optiontable.Named("segment.bytes=7777777 segment.ms=7")),
		optiontable.Honours("It changes only the replicas that are reported", optiontable.Named("min.insync.replicas=2")),
		optiontable.Disregards("Batches are stored as the producer compressed them. Consumers get the same records",
			"compression.type=gzip compression.gzip.level=7 compression.lz4.level=7 compression.zstd.level=7"),
		optiontable.Disregards("Every batch is durable before it is acknowledged", "flush.messages=7 flush.ms=7"),
		optiontable.Disregards("weir has no segment files",
			`file.delete.delay.ms=7 index.interval.bytes=7 internal.segment.bytes=7
			preallocate=true segment.index.bytes=7 segment.jitter.ms=7`),
		optiontable.Disregards("Partitions have no followers", `follower.replication.throttled.replicas=*
			leader.replication.throttled.replicas=* unclean.leader.election.enable=true`),
		optiontable.Disregards("Every record goes to the object store, and there is no local tier", `local.retention.bytes=7
			local.retention.ms=7 remote.copy.lag.bytes=7 remote.copy.lag.ms=7 remote.log.copy.disable=true
			remote.log.delete.on.disable=true remote.storage.enable=true`),
		optiontable.Disregards("No share group can name a dead-letter topic", "errors.deadletterqueue.group.enable=true"),
		optiontable.Refuses("weir converts no batches", optiontable.Named("message.downconversion.enable=false")),
	}
	kafkaGroupSettings = []optiontable.Row{
		optiontable.Honours("", optiontable.Named(`consumer.heartbeat.interval.ms=7000 consumer.session.timeout.ms=50000
			share.auto.offset.reset=earliest share.delivery.count.limit=7 share.heartbeat.interval.ms=7000
			share.isolation.level=read_committed share.partition.max.record.locks=700 share.record.lock.duration.ms=7000
			share.renew.acknowledge.enable=false share.session.timeout.ms=50000 streams.heartbeat.interval.ms=7000
			streams.initial.rebalance.delay.ms=7 streams.num.standby.replicas=1 streams.session.timeout.ms=50000`)),
		optiontable.Honours("Members are told to set these tags. Like Kafka's sticky assignor, weir's does not use them",
			optiontable.Named("streams.rack.aware.assignment.tags=zone")),
		optiontable.Disregards("The coordinator computes an assignment as soon as the group changes",
			"consumer.assignment.interval.ms=7 share.assignment.interval.ms=7 streams.assignment.interval.ms=7"),
		optiontable.Disregards("It applies only with a dead-letter topic", "errors.deadletterqueue.copy.record.enable=true"),
		optiontable.Refuses("Dead-letter topics, assignors other than `sticky`, warm-up tasks and assignors' threads",
			optiontable.Named(
				`errors.deadletterqueue.topic.name=dead streams.assignor.name=other streams.acceptable.recovery.lag=7
			streams.num.warmup.replicas=7 streams.task.offset.interval.ms=70000 consumer.assignor.offload.enable=false
			share.assignor.offload.enable=false streams.assignor.offload.enable=false`)),
	}
)

// trySettings alters one setting after another, and compares what the broker would act on before and after each.
func trySettings(
	t *testing.T, kind kmsg.ConfigResourceType, rows []optiontable.Row, known []topicconfig.Setting,
	effect func(*metadata.State) string,
) {
	for _, s := range known {
		assert.Contains(t, append(optiontable.Names(rows...), topicconfig.MQTTPartitionBy), s.Name)
	}
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) { c.GRPC(testrig.GRPCPort).Route() })
	observe := func() (text string) {
		assert.NoError(t, r.World.Do(r.Control, func(host.Host, *host.Scope) error {
			r.Controller.Read(func(s *metadata.State) { text = effect(s) })
			return nil
		}))
		return text
	}
	for _, row := range rows {
		for _, trial := range row.Trials {
			name, value, _ := strings.Cut(trial.Given, "=")
			request, before := testrig.AlterOf(testrig.Setting(name, value)), observe()
			request.Resources[0].ResourceType = kind
			r.Do(r.Broker(1), func(c *testrig.Client) {
				assert.Equal(t, row.Verdict == optiontable.Refused, c.Alter(request).ErrorCode != 0, name)
			})
			assert.Equal(t, row.Verdict == optiontable.Honoured, observe() != before, name)
		}
	}
}

func TestOptionTableOfTopicSettings(t *testing.T) {
	optiontable.AssertDocumented(t, "kafka-options.md", "topic", kafkaTopicSettings)
	trySettings(t, kmsg.ConfigResourceTypeTopic, kafkaTopicSettings, topicconfig.Settings, func(s *metadata.State) string {
		topic, _ := s.TopicByName(wireTopic)
		return fmt.Sprint(topicconfig.Resolve(topic.Configs, nil))
	})
}

func TestOptionTableOfGroupSettings(t *testing.T) {
	const groupResource = 32
	optiontable.AssertDocumented(t, "kafka-options.md", "group", kafkaGroupSettings)
	cluster := clustersettings.Derive(defaultBrokerSettings(), nil)
	trySettings(t, groupResource, kafkaGroupSettings, groupconfig.Settings, func(s *metadata.State) string {
		return fmt.Sprint(groupconfig.Lookup(s, wireTopic), groupconfig.Streams(s, wireTopic, cluster))
	})
}

func defaultBrokerSettings() (values clustersettings.Values) {
	for id, s := range clustersettings.Table {
		values[id] = s.Default
	}
	return values
}

// The broker refuses every name that brokerconfig.Settings lacks, so that list is all that could be ignored.
func TestOptionTableOfBrokerSettings(t *testing.T) {
	rows := []optiontable.Row{optiontable.Honours("", nil)}
	for _, s := range brokerconfig.Settings {
		reason, harmless := strings.CutPrefix(s.Doc, "No effect: ")
		_, acts := clustersettings.Find(s.Name)
		isAlias := strings.Contains(s.Doc, "coarser unit")
		ofGroups := slices.Contains(optiontable.Names(kafkaGroupSettings[:2]...), strings.TrimPrefix(s.Name, "group."))
		assert.NotEqual(t, acts || isAlias || ofGroups, harmless, "%s must have an effect, or say why it has none", s.Name)
		at := 0
		if harmless {
			note := "No effect: " + strings.TrimSuffix(reason, ".")
			at = slices.IndexFunc(rows, func(row optiontable.Row) bool { return row.Note == note })
			if at < 0 {
				at = len(rows)
				rows = append(rows, optiontable.Disregards(note, ""))
			}
		}
		rows[at].Trials = append(rows[at].Trials, optiontable.Trial{Given: s.Name})
	}
	optiontable.AssertDocumented(t, "kafka-options.md", "broker", rows)
	unknown := []topicconfig.Change{{Name: "log.cleaner.enable", Value: "false"}}
	_, err := brokerconfig.Apply(nil, new(defaultBrokerSettings()), unknown)
	assert.ErrorContains(t, err, "not a broker setting")
}
