package reference

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// history is what the clients did, in about 100 bytes per record. It becomes a check.History one partition at a time.
// All times are of the clients' clock.
type history struct {
	producers, subscriptions int
	partitions               []partitionHistory

	offered, acked, delivered int64 // the last over all subscriptions
	// A record expires after it has waited too long for room in its producer's buffer, or in that buffer.
	expiredBlocked, expiredBuffered int64
	// From a record's offer until it enters the buffer, is acknowledged and is delivered, in order of those events.
	blocked, waits, lags []time.Duration
}

type partitionHistory struct {
	sends    [][]send      // by producer, in the order in which they entered its buffer
	readings []reading     // by subscription
	final    []check.Value // the log as read back after the run, by offset
}

// reading is what one subscription got from a partition.
type reading struct {
	fetches  []fetch // those that returned records
	consumed []check.Record
}

// send is one record of a producer.
type send struct {
	offered, called, returned host.Time // 0 = not yet
	offset                    int64
	sequencing
	expired bool
}

// sequencing is the place of a batch among those of its producer and partition.
type sequencing struct {
	sequence int32
	epoch    int16
}

// fetch is one partition's part of a response. Its records follow the previous fetch's in consumed.
type fetch struct {
	called, returned      host.Time
	offset, highWatermark int64
	records               int
}

func newHistory(partitions, producers, subscriptions int) *history {
	h := &history{producers: producers, subscriptions: subscriptions, partitions: make([]partitionHistory, partitions)}
	for i := range h.partitions {
		h.partitions[i].sends, h.partitions[i].readings = make([][]send, producers), make([]reading, subscriptions)
	}
	return h
}

// value names a record uniquely over all partitions.
func (h *history) value(partition int32, producer, index int) check.Value {
	return check.ValueOf(partition*int32(h.producers)+int32(producer), uint32(index)+1)
}

// sendOf returns the record that v names, or nil if none was offered to the partition.
func (h *history) sendOf(partition int32, v check.Value) *send {
	producer, index := int(v>>32)-int(partition)*h.producers, int(uint32(v))-1
	sends := h.partitions[partition].sends
	if producer < 0 || producer >= len(sends) || index < 0 || index >= len(sends[producer]) {
		return nil
	}
	return &sends[producer][index]
}

// admit records that an offered record has entered a producer's buffer, and returns its value.
func (h *history) admit(partition int32, producer int, offered, now host.Time) check.Value {
	sends := &h.partitions[partition].sends[producer]
	*sends = append(*sends, send{offered: offered})
	h.blocked = append(h.blocked, now.Sub(offered))
	return h.value(partition, producer, len(*sends)-1)
}

func (h *history) sent(partition int32, v check.Value, as sequencing, now host.Time) {
	if s := h.sendOf(partition, v); s.called == 0 {
		s.called, s.sequencing = now, as
	}
}

func (h *history) acknowledged(partition int32, v check.Value, offset int64, now host.Time) {
	s := h.sendOf(partition, v)
	s.returned, s.offset = now, offset
	h.acked++
	h.waits = append(h.waits, now.Sub(s.offered))
}

// reject records that an offered record has expired without room in the buffer.
func (h *history) reject(offered, now host.Time) {
	h.expiredBlocked++
	h.blocked, h.waits = append(h.blocked, now.Sub(offered)), append(h.waits, now.Sub(offered))
}

// expire records that a buffered record has expired. It reports whether it had been sent, and so may be in the log.
func (h *history) expire(partition int32, v check.Value, now host.Time) (sent bool) {
	s := h.sendOf(partition, v)
	s.expired = true
	h.expiredBuffered++
	h.waits = append(h.waits, now.Sub(s.offered))
	return s.called != 0
}

func (h *history) expired() int64 { return h.expiredBlocked + h.expiredBuffered }

// settled returns how many records have expired or reached the end of their way, on average over the subscriptions.
func (h *history) settled() int64 {
	if h.subscriptions == 0 {
		return h.expired() + h.acked
	}
	return h.expired() + min(h.acked, h.delivered/int64(h.subscriptions))
}

func (h *history) consume(subscription int, partition int32, f fetch, records []check.Record) {
	r := &h.partitions[partition].readings[subscription]
	f.records = len(records)
	r.fetches, r.consumed = append(r.fetches, f), append(r.consumed, records...)
	for _, record := range records {
		if s := h.sendOf(partition, record.Value); s != nil {
			h.delivered++
			h.lags = append(h.lags, f.returned.Sub(s.offered))
		}
	}
}

func (h *history) readBack(partition int32, _ fetch, records []check.Record) {
	p := &h.partitions[partition]
	for _, r := range records {
		for int64(len(p.final)) <= r.Offset {
			p.final = append(p.final, 0)
		}
		p.final[r.Offset] = r.Value
	}
}

// Verdict is the outcome of checking every record.
type Verdict struct {
	Records int64 `json:"records"` // offered to the producers
	// Lost records were acknowledged but are not in the log that was read back after the run.
	Lost int `json:"lost_records"`
	// Duplicated records are in that log twice, or were consumed twice.
	Duplicated int `json:"duplicated_records"`
	// Undelivered records were offered and did not expire, but some subscription did not consume them.
	Undelivered int `json:"undelivered_records"`
	// Expired records were given up by their producer, which told the application.
	Expired int64 `json:"expired_records"`
	// ExpiredBlocked is those of them that found no room in its buffer. The others reached the delivery timeout.
	ExpiredBlocked int64 `json:"expired_blocked_records"`
	// Violations is the number of findings of package check: of order, offsets and linearizability.
	Violations int `json:"violations"`
	// Examples are the first of them.
	Examples []string `json:"violation_examples,omitempty"`
}

const examplesMax = 10

func (v *Verdict) ok() bool {
	return v.Records > 0 && v.Lost+v.Duplicated+v.Undelivered+v.Violations == 0
}

func (h *history) verdict() Verdict {
	v := Verdict{Records: h.offered, Expired: h.expired(), ExpiredBlocked: h.expiredBlocked}
	v.Undelivered = int(h.offered) - len(h.blocked) // they are still waiting for room in a buffer
	for i := range int32(len(h.partitions)) {
		h.count(i, &v)
		found := check.Sweep(h.expand(i))
		v.Violations += found.Total
		for _, violation := range found.Violations[:min(len(found.Violations), examplesMax-len(v.Examples))] {
			v.Examples = append(v.Examples, violation.String())
		}
	}
	return v
}

// count adds a partition's lost, duplicated and undelivered records to v.
func (h *history) count(partition int32, v *Verdict) {
	p := &h.partitions[partition]
	stored, consumed := make(map[check.Value]int, len(p.final)), make([]map[check.Value]int, len(p.readings))
	for _, value := range p.final {
		stored[value]++
	}
	for i, reading := range p.readings {
		consumed[i] = make(map[check.Value]int, len(reading.consumed))
		for _, r := range reading.consumed {
			consumed[i][r.Value]++
		}
	}
	for producer, sends := range p.sends {
		for index, s := range sends {
			value := h.value(partition, producer, index)
			most, missed := stored[value], s.returned == 0 && len(consumed) == 0
			for _, times := range consumed {
				most, missed = max(most, times[value]), missed || times[value] == 0
			}
			if s.returned != 0 && stored[value] == 0 {
				v.Lost++
			}
			if most > 1 {
				v.Duplicated++
			}
			if missed && !s.expired {
				v.Undelivered++
			}
		}
	}
}

// expand returns the history of one partition.
func (h *history) expand(partition int32) *check.History {
	p := &h.partitions[partition]
	name := check.Partition{Topic: topic, Index: partition}
	ops := slices.Grow([]check.Op(nil), len(p.final)*(1+len(p.readings)))
	for producer, sends := range p.sends {
		for index, s := range sends {
			op := check.Op{
				Kind: check.Produce, Outcome: check.OK, Client: int32(producer), Partition: name,
				Call: int64(s.called), Return: int64(s.returned), Offset: s.offset,
				Values:     []check.Value{h.value(partition, producer, index)},
				Idempotent: true, ProducerID: int64(producer), ProducerEpoch: s.epoch, NextSequence: s.sequence + 1,
			}
			if s.returned == 0 {
				op.Outcome, op.Return = check.Unknown, check.NoReturn
			}
			if s.called != 0 {
				ops = append(ops, op)
			}
		}
	}
	for subscription, reading := range p.readings {
		rest := reading.consumed
		for _, f := range reading.fetches {
			ops = append(ops, check.Op{
				Kind: check.Fetch, Outcome: check.OK, Client: int32(h.producers + subscription), Partition: name,
				Call: int64(f.called), Return: int64(f.returned), Offset: f.offset, Records: rest[:f.records],
				HighWatermark: f.highWatermark, LogStart: check.NoMark, LastStable: check.NoMark,
			})
			rest = rest[f.records:]
		}
	}
	return &check.History{Ops: ops, Logs: []check.Log{{Partition: name, Values: p.final}}}
}
