package load

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// Counters is the traffic of one partition since its leader opened it.
type Counters struct {
	Stream      uint64
	LeaderEpoch int32
	In, Out     uint64 // record bytes
	Requests    uint64
	// Stamps is the sum, modulo 2^64, of each produced batch's size times its first timestamp in Unix milliseconds.
	// Brokers of older releases report 0.
	Stamps uint64
}

// Report is a broker's response to a poll. docs/internals/format/rpc.md describes the encoding.
type Report struct {
	Epoch      int64     // of the broker
	At         host.Time // on the broker's clock
	Capacity   uint64
	Stalled    bool
	Backlogged bool
	Partitions []Counters
	Clients    ClientCounters
	ZonalBytes uint64 // of the WAL objects that it has written to zonal stores
	OnDemand   bool   // its machine is not a spot instance
	Machine    MachineCounters
}

// ErrMalformed is returned for bytes that are not a report.
var ErrMalformed = errors.New("load: malformed report")

// Encode returns the report's bytes.
func (r *Report) Encode() []byte {
	var b []byte
	put := func(values ...uint64) {
		for _, v := range values {
			b = binary.AppendUvarint(b, v)
		}
	}
	bit := map[bool]uint64{true: 1}
	put(uint64(r.Epoch), uint64(r.At), r.Capacity, bit[r.Stalled], uint64(len(r.Partitions)))
	for _, c := range r.Partitions {
		put(c.Stream, uint64(uint32(c.LeaderEpoch)), c.In, c.Out, c.Requests)
	}
	hasMachine := r.Machine != MachineCounters{}
	hasZonal := r.ZonalBytes != 0 || r.OnDemand || hasMachine
	hasClients := r.Clients != ClientCounters{} || hasZonal
	if hasClients || r.Backlogged || slices.ContainsFunc(r.Partitions, func(c Counters) bool { return c.Stamps != 0 }) {
		put(bit[r.Backlogged])
		for _, c := range r.Partitions {
			put(c.Stamps)
		}
	}
	if hasClients {
		for _, field := range r.Clients.fields() {
			put(*field)
		}
	}
	if hasZonal {
		put(r.ZonalBytes)
	}
	if r.OnDemand || hasMachine {
		put(bit[r.OnDemand])
	}
	if hasMachine {
		for _, field := range r.Machine.fields() {
			put(*field)
		}
	}
	return b
}

// DecodeReport reads a report. It ignores trailing bytes, which a later release may add.
func DecodeReport(b []byte) (*Report, error) {
	const countersMin = 5 // bytes
	truncated := false
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			truncated = true
			return 0
		}
		b = b[n:]
		return v
	}
	r := &Report{Epoch: int64(next()), At: host.Time(next()), Capacity: next(), Stalled: next() != 0}
	n := next()
	if n > uint64(len(b)/countersMin) {
		return nil, ErrMalformed
	}
	for range n {
		r.Partitions = append(r.Partitions,
			Counters{Stream: next(), LeaderEpoch: int32(next()), In: next(), Out: next(), Requests: next()})
	}
	if truncated || r.Capacity == 0 {
		return nil, ErrMalformed
	}
	r.Backlogged = next() != 0 // from here on, absent fields read as 0
	for i := range r.Partitions {
		r.Partitions[i].Stamps = next()
	}
	for _, field := range r.Clients.fields() {
		*field = next()
	}
	r.ZonalBytes = next()
	r.OnDemand = next() != 0
	for _, field := range r.Machine.fields() {
		*field = next()
	}
	return r, nil
}
