package devdemo

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	partitions  = 24
	recordBytes = 1024
)

// valueOf returns the record with a number in a partition. The numbers of each partition begin at 0.
func valueOf(partition int32, number int64) []byte {
	unit := binary.BigEndian.AppendUint64(nil, uint64(number))
	unit = binary.BigEndian.AppendUint64(unit, uint64(partition))
	return bytes.Repeat(unit, recordBytes/len(unit))
}

// ledger compares what the consumer reads with what the producer has written.
type ledger struct {
	mu           sync.Mutex
	acknowledged [partitions]int64
	verified     [partitions]int64
	newestSend   [partitions]time.Time // of the acknowledged records
	longestWait  time.Duration
	failure      error // the first
}

func (l *ledger) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(err)
}

func (l *ledger) failLocked(err error) {
	if l.failure == nil {
		l.failure = err
	}
}

func (l *ledger) err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

func (l *ledger) acknowledge(partition int32, sentAt, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged[partition]++
	l.newestSend[partition] = sentAt
	l.longestWait = max(l.longestWait, now.Sub(sentAt))
}

// verify fails for a record that is lost, repeated, out of order or altered.
func (l *ledger) verify(partition int32, offset int64, value []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.verified[partition]
	if !bytes.Equal(value, valueOf(partition, next)) {
		l.failLocked(fmt.Errorf("offset %d of partition %d should have record %d, but begins with %x",
			offset, partition, next, value[:min(len(value), 16)]))
		return
	}
	l.verified[partition]++
}

// takeLongestWait returns the longest time that a record has waited for its acknowledgement since the last call.
func (l *ledger) takeLongestWait() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := l.longestWait
	l.longestWait = 0
	return wait
}

// flowsSince reports whether every partition has acknowledged a record that was sent after t.
func (l *ledger) flowsSince(t time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(l.newestSend[:], t.After)
}

// totals returns how many records are verified, and how many acknowledged ones are not yet.
func (l *ledger) totals() (verified, unread int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p := range partitions {
		verified += l.verified[p]
		unread += max(0, l.acknowledged[p]-l.verified[p])
	}
	return verified, unread
}
