package replica

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/internal/host"
)

const (
	// pooledWindow is the window of the scanners that handle nearly all batches, and pooledScannerBytes their memory.
	pooledWindow       = 4 << 20
	pooledScannerBytes = 8 << 20
	// maxWindow is the largest window of a scanner that is made for a single batch.
	maxWindow = 64 << 20
	// maxDecompressedBytes bounds the CPU time that one batch takes.
	maxDecompressedBytes = math.MaxInt32
	// decompressGrace is how long after its timeout a request may still start to decompress a batch. Requests with
	// acks=0 often have no timeout.
	decompressGrace = 10 * time.Second
)

// RecordError says why one record of a batch was rejected.
type RecordError struct {
	Index   int32
	Message string
}

// RecordErrors rejects a batch because of the records that it lists.
type RecordErrors struct {
	Records []RecordError
	cause   error // the first timestamp error, which takes precedence as in Kafka, or else the first error
	index   int32 // of the record with that error
}

func (e *RecordErrors) Error() string {
	return fmt.Sprintf("record %d of the batch: %v", e.index, e.cause)
}
func (e *RecordErrors) Unwrap() error { return e.cause }

func (e *RecordErrors) add(index int32, err error) {
	if e.cause == nil || errors.Is(err, topicconfig.ErrTimestamp) && !errors.Is(e.cause, topicconfig.ErrTimestamp) {
		e.cause, e.index = err, index
	}
	e.Records = append(e.Records, RecordError{index, err.Error()})
}

// recordChecker validates produced records within a memory limit that all producers share.
//
// Each append calls check from its own task before its batch enters the log. An uncompressed batch is scanned in place.
// A compressed one first reserves the memory of its scanner, and waits if none is free, so that many producers of
// highly compressed batches cannot exhaust the heap. A scan releases the small reservation before it asks for a large
// one, so two scans never wait for each other's memory.
type recordChecker struct {
	h        host.Host
	memory   host.Semaphore
	window   int        // the largest that fits in memory
	scanners *sync.Pool // of *batch.Scanner with pooledWindow; by value it would keep a stopped broker alive
}

// SetDecompressionMemory sets how many bytes the validation of compressed batches may use at a time. It must be called
// once, before the first append.
func (ps *Partitions) SetDecompressionMemory(bytes int64) { ps.records.init(ps.h, bytes) }

func (c *recordChecker) init(h host.Host, bytes int64) {
	bytes = max(bytes, pooledScannerBytes)
	c.h, c.window = h, int(min(bytes, maxWindow))
	c.memory.Init(h, bytes)
	c.scanners = &sync.Pool{}
}

// check validates b against the format and the topic's settings, and returns its largest timestamp. A *RecordErrors
// lists at most maxErrors records, but at least one.
func (c *recordChecker) check(
	sc *host.Scope, until host.Time, b batch.Batch, config *topicconfig.Config, maxErrors int,
) (int64, error) {
	limit := int64(maxDecompressedBytes)
	if config.Compact {
		limit = batch.DefaultUnpackLimit // compaction decodes whole batches
	}
	all, err := c.scan(sc, until, b, limit, nil)
	if err != nil {
		return 0, err
	}
	now := c.h.Wall().UnixMilli()
	// Two made-up records with the batch's extreme values stand for all. Only if one of them fails is the batch scanned
	// again, to list the invalid records.
	earliest := batch.RecordInfo{Timestamp: all.MinTimestamp, Size: all.MaxSize, NullKey: all.NullKey}
	latest := batch.RecordInfo{Timestamp: all.MaxTimestamp}
	if checkRecord(config, b, earliest, now) == nil && checkRecord(config, b, latest, now) == nil {
		return max(all.MaxTimestamp, batch.NoTimestamp), nil
	}
	invalid, next := &RecordErrors{}, int32(0)
	_, err = c.scan(sc, until, b, limit, func(r batch.RecordInfo) bool {
		if r.Index < next { // the scan restarted with a larger window
			return true
		}
		next++
		if err := checkRecord(config, b, r, now); err != nil {
			invalid.add(r.Index, err)
		}
		return len(invalid.Records) < max(maxErrors, 1)
	})
	if err != nil {
		return 0, err
	}
	return 0, invalid
}

func checkRecord(config *topicconfig.Config, b batch.Batch, info batch.RecordInfo, now int64) error {
	record, decompressed := batch.Record{Timestamp: info.Timestamp}, 0
	if !info.NullKey {
		record.Key = []byte{}
	}
	if b.Codec() != batch.None {
		decompressed = info.Size
	}
	return config.CheckRecord(&record, decompressed, now)
}

// scan runs a batch.Scanner over b, once the memory for it is free.
func (c *recordChecker) scan(
	sc *host.Scope, until host.Time, b batch.Batch, limit int64, visit func(batch.RecordInfo) bool,
) (batch.Summary, error) {
	if b.Codec() == batch.None {
		return batch.ScanUncompressed(b, visit)
	}
	if err := c.reserve(sc, until, pooledScannerBytes); err != nil {
		return batch.Summary{}, err
	}
	scanner, ok := c.scanners.Get().(*batch.Scanner)
	if !ok {
		scanner = batch.NewScanner(pooledWindow)
	}
	summary, err := scanner.Scan(b, limit, visit)
	c.scanners.Put(scanner)
	c.memory.Release(pooledScannerBytes)
	if !errors.Is(err, batch.ErrWindow) {
		return summary, err
	}
	if err := c.reserve(sc, until, int64(c.window)); err != nil {
		return batch.Summary{}, err
	}
	defer c.memory.Release(int64(c.window))
	return batch.NewScanner(c.window).Scan(b, limit, visit)
}

func (c *recordChecker) reserve(sc *host.Scope, until host.Time, bytes int64) error {
	until = until.Add(decompressGrace)
	if c.h.Now() >= until {
		return host.ErrTimeout
	}
	if c.memory.TryAcquire(bytes) {
		return nil
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	return c.memory.Acquire(sc, bytes)
}
