//go:build integration && kafka

package conformance

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

var backlogMiB = flag.Int("backlog", 128, "the smaller backlog of BenchmarkImport, in MiB")

const (
	backlogRecordBytes = 1024
	promotedTopics     = 10
	promotedPartitions = 100 // in each topic
)

// BenchmarkImport runs one Kafka broker, one copier and one weir server on the same machine. weir has --memory 2GiB,
// and the object WAL on the 30 ms store. It needs Linux, Java 25 and about 8 GiB of memory, because the store keeps
// every object in memory. Run `make bin/kafka/pom.xml`, and then in this directory:
//
//	go test -tags integration,kafka -timeout 15m -run '^$' -bench Import -benchtime 1x
//
// It reports these figures. The first four are measured for a backlog of -backlog MiB, on which the copier's start
// weighs more, and for ten times as much.
//
//   - produce-MiB/s: After a warm-up, one idempotent franz-go producer writes random 1 KiB records to 16 partitions on
//     weir. It does not compress, fills batches of 1 MB, and buffers up to 64 MiB.
//   - copy-MiB/s: The same producer writes the same amount to Kafka. The time is then that of the whole
//     `weir import run --once` into the same weir, including its start and the creation of the topic.
//   - %-of-producing: The second rate over the first. Only the copy shares the cores with Kafka.
//   - copier-peak-RSS-MiB: The kernel's high-water mark of the copier's resident memory, read every 10 ms.
//   - promote-s: The whole `weir import promote` of 10 topics with 100 partitions each. It includes the default quiet
//     period, and copying one group's offset in every partition.
//   - until-all-written-s: From the start of that command until weir has acknowledged a new record in every partition.
func BenchmarkImport(b *testing.B) {
	_, kafka, _ := startKafka(b, launch.KafkaJVM())
	newSide(b, kafka).awaitReady()
	weir := startObjectWALServer(b).Kafka
	start := func(b *testing.B) *migration {
		b.ReportMetric(0, "ns/op")
		return newMigration(newSide(b, kafka), weir)
	}
	fill(newSide(b, weir), "warm-up", *backlogMiB)
	for _, mib := range []int{*backlogMiB, 10 * *backlogMiB} {
		b.Run(fmt.Sprintf("copy-%dMiB", mib), func(b *testing.B) { measureCopy(b, start(b), mib) })
	}
	b.Run("promote-1000", func(b *testing.B) { measurePromotion(b, start(b)) })
}

// fill creates a topic, and returns how long one producer takes to write random records to it in full batches.
func fill(s *side, topic string, mib int) time.Duration {
	s.create(topic, benchPartitions)
	producer := s.producer(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(50*time.Millisecond),
		kgo.MaxBufferedRecords(64<<20/backlogRecordBytes))
	payload := make([]byte, 1<<20)
	_, _ = rand.Read(payload) // it never fails
	outcome := kgo.AbortingFirstErrPromise(producer)
	began := time.Now()
	for i := range mib {
		for value := range slices.Chunk(payload, backlogRecordBytes) {
			record := &kgo.Record{Topic: topic, Partition: int32(i % benchPartitions), Value: value}
			producer.Produce(s.ctx, record, outcome.Promise())
		}
	}
	check(s.t, producer.Flush(s.ctx))
	check(s.t, outcome.Err())
	return time.Since(began)
}

func measureCopy(b *testing.B, m *migration, mib int) {
	topic := m.prefix + "backlog"
	producing := fill(m.weir, "produced-"+topic, mib)
	fill(m.kafka, topic, mib) // meanwhile weir uploads what was produced

	began := time.Now()
	copier := background(b, "the copier", m.command("run", "--once"))
	defer time.AfterFunc(5*timeout, copier.Kill).Stop()
	peak := 0
	for tick := time.Tick(10 * time.Millisecond); copier.Running(); <-tick {
		peak = max(peak, peakResidentKiB(copier.PID()))
	}
	copying := time.Since(began)
	requireEqual(b, "the copier's exit status", copier.Wait().ExitCode(), 0)
	check(b, m.compareBounds(topic))
	if peak == 0 {
		b.Fatal("measuring the copier's memory needs Linux's /proc")
	}
	b.ReportMetric(float64(mib)/producing.Seconds(), "produce-MiB/s")
	b.ReportMetric(float64(mib)/copying.Seconds(), "copy-MiB/s")
	b.ReportMetric(100*producing.Seconds()/copying.Seconds(), "%-of-producing")
	b.ReportMetric(float64(peak)/1024, "copier-peak-RSS-MiB")
}

// peakResidentKiB is 0 for a process that has exited. The peak in its exit status is of no use: Linux starts it at the
// peak of the parent, which here holds the whole object store.
func peakResidentKiB(pid int) (kib int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &kib)
	return kib
}

func measurePromotion(b *testing.B, m *migration) {
	var offsets kadm.Offsets
	var firstWrites []*kgo.Record
	for i := range promotedTopics {
		topic := m.topic(fmt.Sprint(i), promotedPartitions)
		m.kafka.send(newRecords(topic, promotedPartitions, 1)...)
		firstWrites = append(firstWrites, newRecords(topic, promotedPartitions, 1)...)
		for partition := range int32(promotedPartitions) {
			offsets.AddOffset(topic, partition, 1, -1)
		}
	}
	m.succeeds("run", "--once")
	retry(b, func() error { return m.kafka.admin.CommitAllOffsets(m.kafka.ctx, "readers", offsets) })

	began := time.Now()
	m.succeeds("promote")
	b.ReportMetric(time.Since(began).Seconds(), "promote-s")
	m.weir.send(firstWrites...)
	b.ReportMetric(time.Since(began).Seconds(), "until-all-written-s")
	for _, r := range firstWrites {
		requireEqual(b, "the first offset that weir assigned", r.Offset, 1)
	}
}
