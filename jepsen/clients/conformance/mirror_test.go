//go:build integration && kafka

package conformance

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mirrorSettings follow the documented configuration, and override its addresses and intervals.
const mirrorSettings = `%s
kafka.bootstrap.servers=%s
weir.bootstrap.servers=%s
listeners=http://%s
sync.topic.configs.interval.seconds=1
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
refresh.topics.interval.seconds=1
refresh.groups.interval.seconds=1
weir.offset.flush.interval.ms=500
weir.offset.storage.partitions=3
plugin.discovery=service_load
`

const (
	mirrored           = "orders"
	mirroredPartitions = 2
	mirroredGroup      = "billing"
)

// TestMirrorMakerUnderFaults runs the configuration of docs/use/migration.md from Apache Kafka into weir.
func TestMirrorMakerUnderFaults(t *testing.T) {
	server, addr, logDir := startKafka(t, smallJVM)
	c := startFaultyCluster(t)
	connect(t, server, addr, logDir)
	source := newClient(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	sourceAdmin := kadm.NewClient(source)
	createTopic(t, source, mirrored, mirroredPartitions, map[string]*string{"retention.bytes": new("123456789")})
	doc, err := os.ReadFile("../../../docs/use/migration.md")
	check(t, err)
	_, documented, _ := strings.Cut(string(doc), "```properties\n")
	documented, _, _ = strings.Cut(documented, "```")
	c.launch(jvm(t, smallJVM, "connect", "warn", "org.apache.kafka.connect.mirror.MirrorMaker",
		tempFile(t, mirrorSettings, documented, addr, c.servers(), freeAddr(t)), "--clusters", "weir"))

	began, records := time.Now().Truncate(time.Millisecond), c.follow(mirrored)
	order := func(i int) *kgo.Record {
		return &kgo.Record{
			Topic: mirrored, Partition: int32(i % mirroredPartitions), Key: fmt.Append(nil, i), Value: []byte("order"),
			Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}, Timestamp: began.Add(-time.Duration(i) * time.Second),
		}
	}
	sent := c.underFaults(func(i int) { c.send(source, order(i)) }, func() int { return len(records()) })
	c.await("all records", func() bool { return len(records()) >= sent })
	var counts, ends [mirroredPartitions]int64
	for _, got := range records() {
		want := order(int(counts[got.Partition]*mirroredPartitions) + int(got.Partition))
		if string(got.Key) != string(want.Key) || string(got.Value) != string(want.Value) ||
			!reflect.DeepEqual(got.Headers, want.Headers) || !got.Timestamp.Equal(want.Timestamp) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		counts[got.Partition]++
		ends[got.Partition] = got.Offset + 1 // above the count, because transaction markers take offsets
	}

	var consumed kadm.Offsets
	for partition, count := range counts {
		consumed.AddOffset(mirrored, int32(partition), count, -1)
	}
	check(t, sourceAdmin.CommitAllOffsets(c.ctx, mirroredGroup, consumed))
	c.await(fmt.Sprint("the group's offsets to be translated to ", ends), func() bool {
		offsets, _ := c.admin.FetchOffsets(c.ctx, mirroredGroup) // empty on failure
		return offsets[mirrored][0].At == ends[0] && offsets[mirrored][1].At == ends[1]
	})
	awaitSetting(c, "retention.bytes", "123456789")
	_, err = sourceAdmin.AlterTopicConfigs(c.ctx, []kadm.AlterConfig{{Name: "segment.ms", Value: new("7000")}}, mirrored)
	check(t, err)
	awaitSetting(c, "segment.ms", "7000")
	t.Logf("mirrored %d records; offsets %v became %v", sent, counts, ends)
}

func awaitSetting(c *faultyCluster, name, value string) {
	c.await(name+"="+value, func() bool {
		described, err := c.admin.DescribeTopicConfigs(c.ctx, mirrored)
		return err == nil && slices.ContainsFunc(described[0].Configs, func(config kadm.Config) bool {
			return config.Key == name && config.MaybeValue() == value
		})
	})
}
