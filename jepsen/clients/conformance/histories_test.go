//go:build integration && kafka

package conformance

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/launch"
)

const (
	historyRounds   = 3 // both brokers restart between them
	seededHistories = 10
	segmentTime     = 100 * time.Millisecond
	deleteRetention = time.Second
)

// script is the history of a partition: its rounds, and then two closing steps, each of which makes Kafka roll a
// segment and clean the log. The closing steps write no tombstone but of a new key, and that last.
//
// A step is "." for a plain batch or a producer's letter, then either ":" and one letter for each record's key, upper
// case for a tombstone, or "+" for a commit, or "-" for an abort.
type script struct {
	rounds  [historyRounds]string
	closing [2]string
}

var scripts = []script{
	{[...]string{"a:k a+ a:k a+ a:k a+", "a:k a+ a:k a+", ""}, [...]string{"a:k", "a+"}},
	{[...]string{"a:k .:l a-", "", ""}, [...]string{".:y", ".:Z"}},
	{[...]string{".:k .:K", ".:l .:L", "a:m a-"}, [...]string{"a:k", "a-"}},
	{[...]string{"a:k b:l c:m b:n", "a:o .:p c- a-", "b- a:k a+"}, [...]string{".:y", ".:z"}},
}

func drawScript(rng *rand.Rand) (s script) {
	open := map[string]bool{}
	end := func(writer string) string {
		delete(open, writer)
		return writer + []string{"+", "-"}[rng.IntN(2)]
	}
	for round := range historyRounds {
		var steps []string
		for range 8 {
			writer := []string{".", "a", "b", "c"}[rng.IntN(4)]
			if open[writer] && rng.IntN(3) > 0 {
				steps = append(steps, end(writer))
				continue
			}
			keys := ""
			for range 1 + rng.IntN(2) {
				keys += string("klmnoklmnoKLM"[rng.IntN(13)])
			}
			steps, open[writer] = append(steps, writer+":"+keys), writer != "."
		}
		for _, writer := range []string{"a", "b", "c"} {
			if open[writer] && round == historyRounds-1 {
				steps = append(steps, end(writer))
			}
		}
		s.rounds[round] = strings.Join(steps, " ")
	}
	s.closing = [][2]string{{"a:k", "a+"}, {"a:k", "a-"}, {".:k", ".:z"}, {".:k", ".:Z"}}[rng.IntN(4)]
	return s
}

// history is a script at work on one partition of both brokers.
type history struct {
	script
	r         *run
	topic     string
	partition int32
	compacted bool
	end       int64
	producers map[byte]producer
	sequences map[byte]int32
}

func (h *history) String() string { return fmt.Sprintf("%s/%d", h.topic, h.partition) }

func (h *history) play(steps string) {
	for _, step := range strings.Fields(steps) {
		writer := step[0]
		p, known := h.producers[writer]
		if !known && writer != '.' {
			p = h.r.producer(fmt.Sprintf("%s-%c", h, writer))
		}
		if step[1] == ':' {
			h.write(p, writer, step[2:])
		} else {
			p = p.end("end", classicEndTxn+1, step[1] == '+')
			h.sequences[writer] = 0
			h.end++
		}
		h.producers[writer] = p
	}
}

func (h *history) write(p producer, writer byte, keys string) {
	now, count := time.Now().UnixMilli(), int32(len(keys))
	b := newBatch(now)
	b.NumRecords, b.LastOffsetDelta, b.MaxTimestamp = count, count-1, now
	for i, key := range strings.Split(keys, "") {
		record := kmsg.Record{OffsetDelta: int32(i), Key: []byte(strings.ToLower(key))}
		if key == string(record.Key) {
			record.Value = fmt.Append(nil, h.end+int64(i))
		}
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		b.Records = record.AppendTo(b.Records)
	}
	req := produce(h.topic, h.partition, b.encode())
	if writer != '.' {
		b.Attributes = transactionalBit
		req = produce(h.topic, h.partition, b.from(p.id, p.epoch, h.sequences[writer]))
		req.TransactionID = &p.name
	}
	got := h.r.ask("write", req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.BaseOffset != h.end {
		h.r.t.Fatalf("%s: Kafka's response to the batch for offset %d is %+v", h, h.end, got)
	}
	h.end += int64(count)
	h.sequences[writer] += count
}

// restartable is both brokers, on ports and directories that outlive their processes.
type restartable struct {
	*run
	kafkaServer *launch.Kafka
	weirServer  *launch.Server
	weirArgs    []string
}

func startRestartable(t *testing.T) *restartable {
	addr := freeAddr(t)
	s := &restartable{
		kafkaServer: &launch.Kafka{
			Jars: "../../../bin/kafka", Dir: t.TempDir(), JVMFlags: smallJVM,
			Settings: []string{"log.cleaner.backoff.ms=200", "log.index.size.max.bytes=4096"},
		},
		weirServer: &launch.Server{},
		weirArgs: []string{
			"server", "--listen", addr, "--http", "", "--data", t.TempDir(), "--memory", "256MiB", "--wal-size", "64MiB",
			"--upload-age", "500ms",
		},
	}
	check(t, s.weirServer.Launch(exec.Command(weirBinary, s.weirArgs...)))
	stopWithTest(t, s.weirServer)
	check(t, s.kafkaServer.Start())
	stopWithTest(t, &s.kafkaServer.Server)
	s.run = &run{t: t, pair: &pair{
		kafka:        connect(t, &s.kafkaServer.Server, s.kafkaServer.Addr, s.kafkaServer.LogDir()),
		weir:         connect(t, s.weirServer, addr, "/weir"),
		kafkaProcess: s.kafkaServer.Process, matched: map[string]bool{},
	}}
	s.prepare()
	return s
}

// restart stops Kafka in good order, because after a crash it waits for its old session to expire.
func (s *restartable) restart(crashWeir bool, histories []*history) {
	t, k := s.t, s.kafkaServer
	s.kafka.close()
	s.weir.close()
	if crashWeir {
		s.weirServer.Kill()
	} else {
		check(t, s.weirServer.Stop(timeout))
	}
	check(t, s.weirServer.Launch(exec.Command(weirBinary, s.weirArgs...)))
	check(t, k.Signal(syscall.SIGTERM))
	k.Wait()
	check(t, k.Launch(java(t, "kafka.Kafka", filepath.Join(k.Dir, "server.properties"))))
	s.kafkaProcess = k.Process
	connect(t, &k.Server, k.Addr, k.LogDir())
	connect(t, s.weirServer, s.weir.addr, "/weir")
	awaitTransactionCoordinators(s.run)
	for _, h := range histories {
		awaitBoth(s.run, listOffsets(h.topic, h.partition, -1), func(resp *kmsg.ListOffsetsResponse) bool {
			return resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}

// newHistories puts each script on one partition of a plain topic and of a compacted one.
func newHistories(r *run, all []script) (histories []*history) {
	n := int32(len(all))
	plain := r.topic("plain", n)
	compacted := r.topic("compacted", n, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0",
		"segment.ms", fmt.Sprint(segmentTime.Milliseconds()),
		"delete.retention.ms", fmt.Sprint(deleteRetention.Milliseconds()))
	for _, topic := range []string{plain, compacted} {
		for i, s := range all {
			histories = append(histories, &history{
				script: s, r: r, topic: topic, partition: int32(i), compacted: topic == compacted,
				producers: map[byte]producer{}, sequences: map[byte]int32{},
			})
		}
	}
	return histories
}

func TestHistories(t *testing.T) {
	all, rng := slices.Clone(scripts), rand.New(rand.NewPCG(*firstSeed, 0))
	for range seededHistories {
		all = append(all, drawScript(rng))
	}
	s := startRestartable(t)
	histories := newHistories(s.run, all)
	for round := range historyRounds {
		if round > 0 {
			s.restart(round%2 == 0, histories)
		}
		for _, h := range histories {
			h.play(h.rounds[round])
		}
	}
	time.Sleep(2 * segmentTime)
	for _, h := range histories {
		h.play(h.closing[0])
	}
	for _, h := range histories {
		h.awaitDeleteHorizons()
	}
	time.Sleep(deleteRetention)
	for _, h := range histories {
		h.play(h.closing[1])
	}
	want := readings{}
	for _, h := range histories {
		h.awaitCompaction()
		h.compare(want)
	}
	for _, c := range historyReaders {
		t.Run(c.name, func(t *testing.T) { want.require(t, c.read(t, s.weir.addr, histories)) })
	}
}
