package reference

import (
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/host"
)

// history is what the clients did, in about 100 bytes per record. It becomes a check.History one partition at a time.
// All times are of the clients' clock.
type history struct {
	producers  int
	partitions []partitionHistory

	offered, delivered int64
	lags               []time.Duration // from offer to delivery, in order of delivery
}

type partitionHistory struct {
	sends    [][]send // by producer and sequence
	fetches  []fetch  // those that returned records
	consumed []check.Record
	final    []check.Value // the log as read back after the run, by offset
}

// send is one record of a producer.
type send struct {
	offered, called, returned host.Time // 0 = not yet
	offset                    int64
}

// fetch is one partition's part of a response. Its records follow the previous fetch's in consumed.
type fetch struct {
	called, returned      host.Time
	offset, highWatermark int64
	records               int
}

func newHistory(partitions, producers int) *history {
	h := &history{producers: producers, partitions: make([]partitionHistory, partitions)}
	for i := range h.partitions {
		h.partitions[i].sends = make([][]send, producers)
	}
	return h
}

// value names a record uniquely over all partitions.
func (h *history) value(partition int32, producer, sequence int) check.Value {
	return check.ValueOf(partition*int32(h.producers)+int32(producer), uint32(sequence)+1)
}

// sendOf returns the record that v names, or nil if none was offered to the partition.
func (h *history) sendOf(partition int32, v check.Value) *send {
	producer, sequence := int(v>>32)-int(partition)*h.producers, int(uint32(v))-1
	sends := h.partitions[partition].sends
	if producer < 0 || producer >= len(sends) || sequence < 0 || sequence >= len(sends[producer]) {
		return nil
	}
	return &sends[producer][sequence]
}

func (h *history) offer(partition int32, producer int, now host.Time) {
	sends := &h.partitions[partition].sends[producer]
	*sends = append(*sends, send{offered: now})
	h.offered++
}

func (h *history) sent(partition int32, producer, sequence int, now host.Time) {
	if s := &h.partitions[partition].sends[producer][sequence]; s.called == 0 {
		s.called = now
	}
}

func (h *history) acknowledged(partition int32, producer, sequence int, offset int64, now host.Time) {
	s := &h.partitions[partition].sends[producer][sequence]
	s.returned, s.offset = now, offset
}

func (h *history) consume(partition int32, f fetch, records []check.Record) {
	p := &h.partitions[partition]
	f.records = len(records)
	p.fetches, p.consumed = append(p.fetches, f), append(p.consumed, records...)
	h.delivered += int64(len(records))
	for _, r := range records {
		if s := h.sendOf(partition, r.Value); s != nil {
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
	// Undelivered records were offered but not consumed.
	Undelivered int `json:"undelivered_records"`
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
	v := Verdict{Records: h.offered}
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
	stored, consumed := make(map[check.Value]int, len(p.final)), make(map[check.Value]int, len(p.consumed))
	for _, value := range p.final {
		stored[value]++
	}
	for _, r := range p.consumed {
		consumed[r.Value]++
	}
	for producer, sends := range p.sends {
		for sequence, s := range sends {
			value := h.value(partition, producer, sequence)
			if s.returned != 0 && stored[value] == 0 {
				v.Lost++
			}
			if stored[value] > 1 || consumed[value] > 1 {
				v.Duplicated++
			}
			if consumed[value] == 0 {
				v.Undelivered++
			}
		}
	}
}

// expand returns the history of one partition.
func (h *history) expand(partition int32) *check.History {
	p := &h.partitions[partition]
	name := check.Partition{Topic: topic, Index: partition}
	ops := slices.Grow([]check.Op(nil), len(p.final)+len(p.fetches))
	for producer, sends := range p.sends {
		for sequence, s := range sends {
			op := check.Op{
				Kind: check.Produce, Outcome: check.OK, Client: int32(producer), Partition: name,
				Call: int64(s.called), Return: int64(s.returned), Offset: s.offset,
				Values:     []check.Value{h.value(partition, producer, sequence)},
				Idempotent: true, ProducerID: int64(producer), NextSequence: int32(sequence) + 1,
			}
			if s.returned == 0 {
				op.Outcome, op.Return = check.Unknown, check.NoReturn
			}
			if s.called != 0 {
				ops = append(ops, op)
			}
		}
	}
	rest := p.consumed
	for _, f := range p.fetches {
		ops = append(ops, check.Op{
			Kind: check.Fetch, Outcome: check.OK, Client: int32(h.producers), Partition: name,
			Call: int64(f.called), Return: int64(f.returned), Offset: f.offset, Records: rest[:f.records],
			HighWatermark: f.highWatermark, LogStart: check.NoMark, LastStable: check.NoMark,
		})
		rest = rest[f.records:]
	}
	return &check.History{Ops: ops, Logs: []check.Log{{Partition: name, Values: p.final}}}
}
