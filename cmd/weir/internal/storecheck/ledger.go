package storecheck

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordBytes = 1024

// errWrongRecords is wrapped by the error of a log that differs from what was acknowledged.
var errWrongRecords = errors.New("the cluster has lost, repeated or changed acknowledged records")

// ledger is what the producer has sent and been told. A round is one record for each partition. Any goroutine may use
// a ledger.
type ledger struct {
	mu      sync.Mutex
	rounds  int
	offsets [partitions][]int64 // by round; the client reports the records of a partition in order
	refusal error               // of the first record that the client gave up
}

// valueOf returns bytes that differ for each record and do not compress.
func valueOf(partition int32, round int) []byte {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(partition, round))
	value := make([]byte, recordBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // it never fails
	return value
}

func (l *ledger) beginRound() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rounds++
	return l.rounds - 1
}

func (l *ledger) sentRounds() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rounds
}

func (l *ledger) acknowledge(record *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.offsets[record.Partition] = append(l.offsets[record.Partition], record.Offset)
	case l.refusal == nil:
		l.refusal = fmt.Errorf("produce to partition %d: %w", record.Partition, err)
	}
}

// acknowledgedRounds returns the number of rounds that every partition has acknowledged.
func (l *ledger) acknowledgedRounds() (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rounds := l.rounds
	for _, offsets := range l.offsets {
		rounds = min(rounds, len(offsets))
	}
	return rounds, l.refusal
}

// compare requires each log to have exactly the acknowledged records, each at the offset that the producer was told.
func (l *ledger) compare(logs [partitions][]*kgo.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for partition := range int32(partitions) {
		log, offsets := logs[partition], l.offsets[partition]
		if len(log) != len(offsets) {
			return fmt.Errorf("%w: partition %d has %d records instead of %d", errWrongRecords, partition, len(log),
				len(offsets))
		}
		for round, record := range log {
			if record.Offset != offsets[round] || !bytes.Equal(record.Value, valueOf(partition, round)) {
				return fmt.Errorf("%w: partition %d lacks the record that it acknowledged at offset %d", errWrongRecords,
					partition, offsets[round])
			}
		}
	}
	return nil
}
