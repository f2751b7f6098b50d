//go:build integration && kafka

package conformance

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

// A tail follows partition 0 of some topics from their start until the test ends, with a library's default settings.
// It writes "TOPIC OFFSET VALUE" for each record, and any error that the library reports.
type tail func(t *testing.T, addr string, topics []string, out io.Writer)

var tails = map[string]tail{
	"java": tailWithJava, "librdkafka": tailWithKcat, "kafkajs": tailWithKafkaJS,
	"franz-go": tailWithFranz, "sarama": tailWithSarama, "kafka-go": tailWithKafkaGo,
}

// Live readers wait at the end of each log while gaps and records arrive. Cold ones read everything from objects, and
// continue into the records that weir takes after the promotion.
func TestImportIsReadByEveryClient(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topics := []string{transactionalTopic(m), abortedTopic(m), compactedTopic(m), trimmedTopic(m), highOffsetsTopic(m)}
	want := map[string][]*kgo.Record{}
	awaitCopy := func() {
		for _, topic := range topics {
			m.awaitCopy(topic)
			want[topic] = m.kafka.read(topic)
		}
	}
	m.start("run")
	awaitCopy()
	live := startTails(t, "live", m.weir.addr, topics)
	live.require(t, want)
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		for _, topic := range topics {
			m.kafka.writeTransactions(topic, outcome)
		}
		awaitCopy()
		live.require(t, want)
	}

	m.emptyCaches()
	cold := startTails(t, "cold", m.weir.addr, topics)
	cold.require(t, want)
	m.succeeds("promote")
	producer := m.weir.producer(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, topic := range topics {
		records := newRecords(topic, 1, 1)
		check(t, producer.ProduceSync(m.weir.ctx, records...).FirstErr())
		want[topic] = append(want[topic], records...)
	}
	cold.require(t, want)
}

// A saved position may lie in any gap, and a batch job waits until its position has passed the gap at a log's end.
func TestImportIsReadToTheEndFromEveryOffset(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	var logs []*history
	want := readings{}
	for _, topic := range []string{transactionalTopic(m), abortedTopic(m), compactedTopic(m)} {
		logs = append(logs, &history{topic: topic, end: m.kafka.end(topic)})
		for _, r := range m.kafka.read(topic) {
			for from := range r.Offset + 1 {
				want.add(reading{isolation: 0, from: from, topic: topic}, r.Offset)
				want.add(reading{isolation: 1, from: from, topic: topic}, r.Offset)
			}
		}
	}
	readAll := func(phase string) {
		for _, reader := range historyReaders {
			t.Run(phase+"/"+reader.name, func(t *testing.T) { want.require(t, reader.read(t, m.weir.addr, logs)) })
		}
	}
	m.succeeds("run", "--once")
	readAll("cached")
	m.emptyCaches()
	readAll("cold")
}

// tailOutputs has the output of each library.
type tailOutputs map[string]*launch.Output

func startTails(t *testing.T, phase, addr string, topics []string) tailOutputs {
	outputs := tailOutputs{}
	for name, start := range tails {
		out := &launch.Output{}
		outputs[phase+" "+name] = out
		start(t, addr, topics, out)
	}
	return outputs
}

// require waits until each library has delivered exactly these records, in each topic's order.
func (outputs tailOutputs) require(t *testing.T, records map[string][]*kgo.Record) {
	t.Helper()
	var want []string
	for _, topic := range slices.Sorted(maps.Keys(records)) {
		for _, r := range records[topic] {
			want = append(want, fmt.Sprintf("%s %d %s", topic, r.Offset, r.Value))
		}
	}
	topicOf := func(line string) string { return strings.SplitN(line, " ", 2)[0] }
	for name, out := range outputs {
		retry(t, func() error {
			if len(linesOf(out.All())) < len(want) {
				return fmt.Errorf("%s has delivered fewer than %d records:\n%s", name, len(want), out.All())
			}
			return nil
		})
		got := linesOf(out.All())
		slices.SortStableFunc(got, func(a, b string) int { return cmp.Compare(topicOf(a), topicOf(b)) })
		requireLines(t, "the output of "+name, got, want)
	}
}

func printRecord(out io.Writer, topic string, offset int64, value []byte) {
	_, _ = fmt.Fprintf(out, "%s %d %s\n", topic, offset, value)
}

func printError(out io.Writer, err error) { _, _ = fmt.Fprintln(out, "error:", err) }

func tailWithProgram(t *testing.T, cmd *exec.Cmd, out io.Writer) {
	cmd.Stdout = out
	cmd.Stderr = out
	p, err := launch.Start(cmd)
	check(t, err)
	t.Cleanup(p.Kill)
}

func tailWithJava(t *testing.T, addr string, topics []string, out io.Writer) {
	tailWithProgram(t, java(t, append([]string{"testdata/Tail.java", addr}, topics...)...), out)
}

func tailWithKcat(t *testing.T, addr string, topics []string, out io.Writer) {
	for _, topic := range topics {
		// Whole lines keep the output of the processes apart.
		cmd := exec.Command("stdbuf", "-oL", "kcat", "-C", "-q", "-b", addr, "-t", topic, "-f", `%t %o %s\n`)
		tailWithProgram(t, cmd, out)
	}
}

func tailWithKafkaJS(t *testing.T, addr string, topics []string, out io.Writer) {
	cmd := exec.Command("node", append([]string{"--no-warnings", "testdata/tail.js", addr}, topics...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH=../../../bin/node/node_modules")
	tailWithProgram(t, cmd, out)
}

func tailWithFranz(t *testing.T, addr string, topics []string, out io.Writer) {
	consumer := newClient(t, addr, kgo.ConsumeTopics(topics...))
	go func() {
		for t.Context().Err() == nil {
			fetches := consumer.PollFetches(t.Context())
			fetches.EachError(func(_ string, _ int32, err error) { printError(out, err) })
			fetches.EachRecord(func(r *kgo.Record) { printRecord(out, r.Topic, r.Offset, r.Value) })
		}
	}()
}

func tailWithSarama(t *testing.T, addr string, topics []string, out io.Writer) {
	config := sarama.NewConfig()
	config.Consumer.Return.Errors = true
	consumer, err := sarama.NewConsumer([]string{addr}, config)
	check(t, err)
	t.Cleanup(func() { check(t, consumer.Close()) })
	for _, topic := range topics {
		partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
		check(t, err)
		t.Cleanup(partition.AsyncClose)
		go func() {
			for message := range partition.Messages() {
				printRecord(out, topic, message.Offset, message.Value)
			}
		}()
		go func() {
			for err := range partition.Errors() {
				printError(out, err)
			}
		}()
	}
}

// isMarkerKey recognizes transaction markers. kafka-go's Reader hands them to the application, from Kafka too.
func isMarkerKey(key []byte) bool { return len(key) == 4 && bytes.HasPrefix(key, []byte{0, 0, 0}) }

func tailWithKafkaGo(t *testing.T, addr string, topics []string, out io.Writer) {
	for _, topic := range topics {
		reader := kafkago.NewReader(kafkago.ReaderConfig{Brokers: []string{addr}, Topic: topic})
		go func() {
			defer func() { _ = reader.Close() }()
			for {
				message, err := reader.ReadMessage(t.Context())
				if err != nil {
					printError(out, err)
					return
				}
				if !isMarkerKey(message.Key) {
					printRecord(out, topic, message.Offset, message.Value)
				}
			}
		}()
	}
}
