//go:build integration

package crashtest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check"
)

// ledger records the history of one topic's clients for package check.
type ledger struct {
	began time.Time
	logs  []check.Log // what reads have shown so far; used by one goroutine

	mu       sync.Mutex
	ops      []check.Op
	values   map[string]check.Value // by the whole payload, so that a changed byte is noticed
	failures []error
	count    int
	lastAck  time.Time
	lastSent time.Time     // the latest send of a record that was acknowledged
	youngest time.Duration // the shortest time between a send and its acknowledgement
}

func newLedger(topic string, partitions int32) *ledger {
	l := &ledger{began: time.Now(), values: map[string]check.Value{}}
	for p := range partitions {
		l.logs = append(l.logs, check.Log{Partition: check.Partition{Topic: topic, Index: p}})
	}
	return l
}

func (l *ledger) now() int64 { return int64(time.Since(l.began)) }

// send records a writer's sequence-th produce to a partition, and returns the function that records its success.
func (l *ledger) send(writer, partition, sequence int32, payload string) (ack func(offset int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := len(l.ops)
	value := check.ValueOf(writer, uint32(i+1))
	l.values[payload] = value
	l.ops = append(l.ops, check.Op{Kind: check.Produce, Outcome: check.Unknown, Client: writer,
		Call: l.now(), Return: check.NoReturn, Partition: l.logs[partition].Partition, Values: []check.Value{value},
		Idempotent: true, ProducerID: int64(writer), NextSequence: sequence + 1})
	sent := time.Now()
	return func(offset int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ops[i].Outcome, l.ops[i].Offset, l.ops[i].Return = check.OK, offset, l.now()
		l.lastAck = time.Now()
		if sent.After(l.lastSent) {
			l.lastSent = sent
		}
		if took := l.lastAck.Sub(sent); l.youngest == 0 || took < l.youngest {
			l.youngest = took
		}
		l.count++
	}
}

func (l *ledger) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, err)
}

// times returns when the last acknowledgement came, and the shortest time that one took; forget starts the
// latter anew.
func (l *ledger) times(forget bool) (last time.Time, youngest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, youngest = l.lastAck, l.youngest
	if forget {
		l.youngest = 0
	}
	return last, youngest
}

// newest returns when the newest acknowledged record was sent.
func (l *ledger) newest() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastSent
}

// total is the number of acknowledged records.
func (l *ledger) total() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// name shortens a value to what identifies it.
func name(value string) string {
	head, _, _ := strings.Cut(value, " ")
	return head
}

// verify reads what is new in each partition and checks the history against the logs. Writers may still be running.
func (l *ledger) verify(read func(partition int32, offset int64) []string) error {
	began := l.now()
	for p := range l.logs {
		log := &l.logs[p]
		l.extend(log, read(log.Index, log.End()))
	}
	l.mu.Lock()
	history, failures := check.History{Ops: slices.Clone(l.ops), Logs: l.logs}, l.failures
	l.mu.Unlock()
	for i := range history.Ops {
		if op := &history.Ops[i]; op.Kind == check.Produce && op.Return > began { // the reads may have missed it
			op.Outcome, op.Return = check.Unknown, check.NoReturn
		}
	}
	if verdict := check.Sweep(&history); !verdict.OK() || len(failures) > 0 {
		return fmt.Errorf("%s\nclient failures: %v", verdict, failures)
	}
	return nil
}

// extend appends payloads to a log and records them as a fetch, which every later read of the log must agree with.
func (l *ledger) extend(log *check.Log, payloads []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fetch := check.Op{Kind: check.Fetch, Outcome: check.OK, Return: l.now(), Partition: log.Partition, Offset: log.End()}
	for _, payload := range payloads {
		value, sent := l.values[payload]
		if !sent {
			l.failures = append(l.failures, fmt.Errorf("%s: %.40q was never sent", log.Partition, payload))
		}
		fetch.Records = append(fetch.Records, check.Record{Offset: log.End(), Value: value})
		log.Values = append(log.Values, value)
	}
	l.ops = append(l.ops, fetch)
}

// rewind makes the next verify read from the start.
func (l *ledger) rewind() {
	for p := range l.logs {
		l.logs[p].Values = nil
	}
}

func (l *ledger) judge(t *testing.T, topic *reader) {
	t.Helper()
	require.NoError(t, l.verify(topic.readFrom))
}

// judgeAgain reads everything from the start once more: what was shown must not have changed.
func (l *ledger) judgeAgain(t *testing.T, topic *reader) {
	t.Helper()
	l.rewind()
	l.judge(t, topic)
}

// TestLedgerDetectsWrongLogs sends a, b, c and d, of which a is acknowledged and a and b have been read.
func TestLedgerDetectsWrongLogs(t *testing.T) {
	for log, want := range map[string]string{
		"": "was acknowledged at offset 0", "a": "was read at offset 1", "b a": "Moved", "a c": "OffsetReused",
		"a b c c": "Duplicated", "a b d c": "OutOfSequence", "a b d": "OutOfSequence", "a b x": "never sent",
	} {
		l := newLedger("events", 1)
		l.send(0, 0, 0, "a")(0)
		for i, payload := range []string{"b", "c", "d"} {
			l.send(0, 0, int32(i+1), payload)
		}
		require.NoError(t, l.verify(func(int32, int64) []string { return []string{"a", "b"} }))
		l.rewind()
		require.ErrorContains(t, l.verify(func(int32, int64) []string { return strings.Fields(log) }), want, log)
	}
}
