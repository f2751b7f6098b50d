package replica

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// Append adds one record batch to a partition: call Prepare and, if it succeeds, Submit. The caller owns the value, so
// that an append allocates nothing, and must not copy or reuse it. It implements stream.Draft, the callbacks through
// which the stream writes the batch to the WAL.
//
// An append passes through these steps:
//
//	Prepare  in the caller's task: validates the batch, and may rewrite its timestamps
//	Submit   in the caller's task: waits for WAL space
//	Place    within Submit, under the WAL's lock and Partition.mu: deduplicates, assigns offsets, copies the batch
//	Durable  in the WAL's commit task: raises the high watermark and completes the append
//
// Place checks the producer's sequence and takes the offsets in the same critical section that fixes the batch's place
// in the WAL, so the order of offsets is the order of the log. An error before the batch is placed means that nothing
// was appended, except that a duplicate shares the outcome of its original. After that, a failure is ErrUnknownOutcome,
// because recovery may still find the batch (rule 30).
type Append struct {
	Done Completion
	// NoWait fails the append at once while the partition moves, instead of holding it until the next leader is known.
	NoWait bool
	// BrokerStamped exempts the batch from the topic's timestamp bounds, which guard against the clocks of producers.
	// Its client has no say in the timestamps, and may have been promised that the records will be stored.
	BrokerStamped bool
	// Accepted exempts the batch from max.message.bytes. Its records met that limit when a broker took them over, and
	// their client can no longer be refused.
	Accepted bool
	// FromZero rejects the first batch of an idempotent producer unless it has sequence 0. Without it the partition takes
	// any sequence, as in Kafka, and then rejects the producer's earlier batches for good.
	FromZero bool
	// MaxRecordErrors is how many records a *RecordErrors may list.
	MaxRecordErrors int
	// Sender is whose allowance a new producer takes when the memory for producers is full.
	Sender *Sender

	imported bool // the batch is part of an Import, and has its offsets already

	size    int32 // of the batch, once placed
	part    *Partition
	data    batch.Batch // aliases the caller's bytes until Submit returns
	refused error       // why Place rejected the batch; refuse reports it after checking the fence

	permit partition.Permit // the coordinator's permission to open a transaction; see Permit

	base, end, appendTime int64 // set once the batch is placed or known to be a duplicate

	commit tracing.Operation // the WAL commit that made the batch durable, if tracing is on
}

// Completion receives the outcome of an Append, once.
type Completion interface {
	// Complete may run under the locks of the WAL and the partition. It must not block or call into this package.
	// A nil error means that the batch is durable and the broker held its fence and lease afterwards (rule 6).
	Complete(Appended, error)
}

// Appended tells where a batch is in the log. A field that is unknown or does not apply is -1.
type Appended struct {
	Base       int64
	AppendTime int64 // Unix milliseconds, if the broker stamped the records
	LogStart   int64
}

// errNotAppended is how Place tells the stream to write nothing. Place has then completed, parked or refused the
// append, or left it waiting as a duplicate. Clients never see this error.
var errNotAppended = errors.New("broker: completed without an append")

// Prepare checks a batch for p against the format and the topic's settings, and may rewrite its timestamps. A
// compressed batch may wait for memory; until is the request's timeout. If Prepare reports false, the append has
// completed with an error.
func (a *Append) Prepare(sc *host.Scope, until host.Time, p *Partition, records []byte, rules batch.Rules) bool {
	limits, err := p.limitsFor(sc, false)
	if errors.Is(err, ErrNotLeader) { // the producer retries, and its later batches must not overtake this one
		p.ps.NoteUnserved(p.topic, "", p.Index, records, rules)
	}
	if err != nil {
		a.fail(err)
		return false
	}
	if !a.Accepted {
		rules.MaxBytes = limits.MaxBatchBytes
	}
	data, err := verifyProduced(records, rules)
	if errors.Is(err, batch.ErrTooLarge) {
		err = Explain(err, limits.ExplainTooLarge(len(records)))
	}
	if err != nil {
		a.fail(err)
		return false
	}
	a.part = p
	config := &limits.Config
	if a.BrokerStamped {
		config = new(config.WithoutTimestampBounds())
	}
	latest, err := p.ps.records.check(sc, until, data, config, a.MaxRecordErrors)
	switch {
	case errors.Is(err, host.ErrTimeout):
		a.skip(data, Explain(ErrTimeout, "timed out waiting to decompress the batch; nothing was appended"))
	case errors.Is(err, host.ErrCancelled), errors.Is(err, host.ErrKilled):
		a.skip(data, ErrNotLeader)
	case err != nil:
		a.reject(err)
	case limits.LogAppendTime:
		data.SetLogAppendTime(p.ps.h.Wall().UnixMilli())
		a.data = data
	default:
		data.CorrectMaxTimestamp(latest)
		a.data = data
	}
	return err == nil
}

// verifyProduced is batch.Verify with Kafka's classification: an old format or an incomplete batch is invalid, which
// is final, and not corrupt, which clients retry.
func verifyProduced(records []byte, rules batch.Rules) (batch.Batch, error) {
	const lengthEnd = 12 // a batch begins with its base offset (8 bytes) and its length (4)
	b, err := batch.Verify(records, rules)
	switch raw := batch.Batch(records); {
	case errors.Is(err, batch.ErrMagic) && (raw.Magic() == 0 || raw.Magic() == 1),
		errors.Is(err, batch.ErrTruncated) && (len(raw) < lengthEnd || raw.Size() > len(raw)):
		return nil, Explain(ErrInvalidRecords, err.Error())
	case err != nil:
		return nil, classify(ErrInvalidRecords, err)
	case b.BaseOffset() != 0:
		return nil, Explain(ErrInvalidRecords, fmt.Sprintf("the batch has base offset %d; it must be 0", b.BaseOffset()))
	}
	return b, nil
}

// InTurn reports whether a prepared batch need not wait for an earlier one of its producer.
func (a *Append) InTurn() bool {
	p := a.part
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return true // Submit refuses it
	}
	d, err := p.log.Check(a.data)
	return !d.Unknown && !errors.Is(err, partition.ErrOutOfOrderSequence)
}

// Submit deduplicates the batch, assigns its offsets and copies it into the WAL. It blocks while the WAL has no room,
// but not past until, and does not wait for durability.
func (a *Append) Submit(sc *host.Scope, until host.Time) {
	if a.permit.Granted {
		a.writeFence(sc, until)
	}
	ps, traffic, size := a.part.ps, &a.part.traffic, int64(len(a.data))
	err := a.part.Stream.Append(sc, until, a)
	defer func() { a.data = nil }() // the request's buffer is reused
	switch {
	case err == nil:
		ps.storage.Bandwidth().Pacer.Produced(ps.h.Now())
		ps.counters.ProduceBatch.Add(1)
		ps.counters.ProduceBytes.Add(size)
		traffic.stamps.Add(uint64(size * a.sentAt()))
		traffic.count(&traffic.in, size)
		a.part.topicCounters().in.add(size, int64(a.data.Count()))
		ps.topics.activity.note(a.part)
	case errors.Is(err, errNotAppended): // Place settled it, or a duplicate waits
		if a.refused != nil {
			a.refuse(ps, sc)
		}
	case errors.Is(err, stream.ErrClosed):
		a.part.turnAway(a, err)
	case errors.Is(err, host.ErrTimeout):
		probe.Hit(probe.BrokerAppendTimedOut)
		a.skip(a.data, Explain(ErrTimeout, "timed out waiting for WAL space; nothing was appended"))
	case errors.Is(err, wal.ErrTooLarge):
		a.fail(Explain(batch.ErrTooLarge, err.Error()))
	case errors.Is(err, host.ErrCancelled), errors.Is(err, host.ErrKilled):
		a.skip(a.data, ErrNotLeader)
	default:
		a.fail(Explain(ErrStorage, "nothing was appended: "+err.Error()))
	}
}

// sentAt estimates when the client had the batch ready, in Unix milliseconds.
func (a *Append) sentAt() int64 {
	if a.imported { // the age of its records says nothing about this cluster's load
		return a.part.ps.h.Wall().UnixMilli()
	}
	return a.data.BaseTimestamp() // log append time leaves the first timestamp alone
}

// skip fails a batch that gave up waiting, and keeps later batches of its producer from overtaking its retry. That
// applies to a lost connection too: its reader still appends the requests that it has buffered.
func (a *Append) skip(b batch.Batch, err error) {
	ps := a.part.ps
	ps.skipped.note(a.part.destination(), b, ps.h.Now())
	a.fail(err)
}

// refuse fails an append that the partition's producer state has rejected. It first checks the fence, that is, whether
// another broker has taken over. If one has, the batches that the producer has sent there would look like a gap in its
// sequence numbers here, and the producer would get a false, fatal error instead of ErrNotLeader (rule 28).
func (a *Append) refuse(ps *Partitions, sc *host.Scope) {
	//guard:refuse HoldsFence
	if !ps.storage.HoldsFence(sc) {
		probe.Hit(probe.BrokerRefusalUnsure)
		a.fail(ErrNotLeader)
		return
	}
	// No transaction can have written to an importing topic, and the marker would take an offset of the source (rule 112).
	if errors.Is(a.refused, errImporting) && a.data.Control() {
		a.succeed(a.part.logStartOffset())
		return
	}
	full := errors.Is(a.refused, ErrProducerLimit)
	if full {
		ps.producers.noteRefusal(a.part, a.Sender, a.refused)
	}
	if full || errors.Is(a.refused, partition.ErrTransactionRetry) || errors.Is(a.refused, errEarlierBatchesMissing) {
		a.Defer()
	}
	a.reject(a.refused)
}

// Size implements stream.Draft.
func (a *Append) Size() int { return len(a.data) }

// Bytes implements stream.Draft. Place changes only the batch header.
func (a *Append) Bytes() []byte { return a.data }

// Place implements stream.Draft. It checks the batch against the producer state, assigns its offsets and copies it into
// dst. A producer that the partition does not know (d.Unknown) must also fit in memory, and must not overtake an
// earlier batch of its own that was turned away. It runs under the WAL's lock, so it must not block.
func (a *Append) Place(dst []byte) (stream.Meta, error) {
	p := a.part
	p.mu.Lock()
	defer p.mu.Unlock()
	//guard:refuse closed
	if p.closed != nil {
		probe.Hit(probe.BrokerProduceToClosed)
		p.shutLocked(a)
		return stream.Meta{}, errNotAppended
	}
	d, err := p.log.CheckPermitted(a.data, a.permit)
	if p.config.imported != nil && p.log.SharesProducerID(a.data) { // one of the two has its id from Kafka
		err = errSharedProducerID
	}
	if err == nil && d.Duplicate {
		p.ps.skipped.arrived(p, a.data)
		p.duplicateLocked(a, d)
		return stream.Meta{}, errNotAppended
	}
	//guard:refuse leaving
	if p.leaving {
		p.parkLocked(a, err == nil && d.Unknown)
		return stream.Meta{}, errNotAppended
	}
	if !p.admitsLocked(a) {
		return stream.Meta{}, errNotAppended
	}
	if err == nil && d.Unknown {
		err = p.ps.producers.admitLocked(p, a.data.ProducerID(), a.Sender)
	}
	if err == nil && d.Unknown {
		err = p.ps.skipped.admits(p, a.data, p.ps.h.Now())
	}
	if err == nil && d.Unknown && a.FromZero && a.data.BaseSequence() != 0 {
		err = errEarlierBatchesMissing
	}
	if err != nil {
		a.refused = err
		return stream.Meta{}, errNotAppended
	}
	a.base, a.end, a.appendTime = d.Base, d.End, d.LogAppendTime
	a.size = int32(copy(dst, a.data))
	placed := batch.Batch(dst)
	if _, err = p.log.AppendPermitted(placed, a.permit); err != nil {
		invariant.Fail(invariant.LogOrder, "append of a batch that was checked: %v", err)
	}
	if placed.ProducerID() != batch.NoProducer {
		p.ps.skipped.arrived(p, placed)
		p.log.StampNewest(p.ps.producers.clock())
		p.ps.producers.chargeLocked(p)
	}
	if placed.Transactional() {
		p.wakeTask(transactionAgenda)
	}
	return stream.Meta{Base: a.base, Count: uint32(a.end - a.base), MaxTimestamp: placed.MaxTimestamp()}, nil
}

// duplicateLocked completes a retry of a batch that the log already has. If the original is not durable yet, the retry
// waits for it, because a crash could still lose the original after the retry was acknowledged (rule 29). p.mu is held.
func (p *Partition) duplicateLocked(a *Append, d partition.Decision) {
	a.base, a.end, a.appendTime = d.Base, d.End, d.LogAppendTime
	p.ps.counters.Duplicates.Add(1)
	if p.log.HighWatermark() >= a.end {
		a.succeed(p.log.LogStart())
		return
	}
	probe.Hit(probe.BrokerDuplicateWaits)
	p.dups = append(p.dups, a)
}

// Durable implements stream.Draft. The WAL's commit task calls it in append order. A nil error means that the batch is
// durable and that the fence and the lease held afterwards (rule 6). Any other error leaves the outcome unknown and
// closes the partition, whose producer state may now be ahead of its log (rule 30).
func (a *Append) Durable(err error) {
	p := a.part
	if err != nil {
		probe.Hit(probe.BrokerAppendUnknown)
		p.Close(ErrStorage)
		a.fail(classify(ErrUnknownOutcome, err))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// The high watermark must not pass a batch that is still in flight. That of a closed partition stands still.
	if !invariant.Holds(p.log.HighWatermark() == a.base || p.log.Closed(), invariant.AckOrder) {
		invariant.Fail(invariant.AckOrder, "stream %d epoch %d: the batch at %d is durable, the high watermark is %d",
			p.ID, p.Epoch, a.base, p.log.HighWatermark())
	}
	p.log.Durable(a.end)
	p.appended += int64(a.size)
	_, marker := a.Done.(markerDone)
	if marker {
		p.noteMarkerLocked()
	}
	p.wakeTask(retentionAgenda)
	p.noteQueueAppendLocked()
	if p.commit != nil {
		a.commit = *p.commit
	}
	p.wakeLocked()
	// A shutdown may have sealed the range below a transaction marker, so its outcome is unknown.
	if marker && p.closed != nil {
		a.fail(classify(ErrUnknownOutcome, p.closed))
		return
	}
	a.succeed(p.log.LogStart())
	kept := p.dups[:0]
	for _, d := range p.dups {
		if d.end <= a.end {
			if !invariant.Holds(d.end <= p.log.HighWatermark(), invariant.DuplicateWaits) {
				invariant.Fail(invariant.DuplicateWaits, "stream %d epoch %d: a duplicate up to %d is acknowledged at %d",
					p.ID, p.Epoch, d.end, p.log.HighWatermark())
			}
			d.succeed(p.log.LogStart())
		} else {
			kept = append(kept, d)
		}
	}
	clear(p.dups[len(kept):])
	p.dups = kept
}

func (a *Append) succeed(logStart int64) {
	a.Done.Complete(Appended{a.base, a.appendTime, logStart}, nil)
}

func (a *Append) fail(err error) { a.Done.Complete(Appended{-1, -1, -1}, err) }

// reject fails a batch that breaks a rule of the topic or the partition.
func (a *Append) reject(err error) {
	a.Done.Complete(Appended{-1, -1, a.part.logStartOffset()}, classify(ErrInvalidRecords, err))
}
