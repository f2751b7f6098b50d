package load

import (
	"bytes"
	"encoding/binary"
)

// A leader names the version of the counters that it has from a broker, which leaves them out if they are still
// current. Leaders and brokers of older releases know no versions, and exchange whole reports.

// versioned begins a response that has a version. No plain report does, because broker epochs begin at 1.
const versioned = 0

// polled is a broker's report with all its counters.
type polled struct {
	*Report
	broker    int32
	version   []byte // to be sent with the next poll; nil if the broker gave none
	unchanged bool   // only its time differs from that of the previous poll
}

// request returns what to send to the broker that p came from. p may be nil.
func (p *polled) request() []byte {
	if p == nil || len(p.version) == 0 {
		return []byte{0} // no broker has this version
	}
	return p.version
}

// Respond returns a broker's response to a poll. It calls counters unless the leader has them at that version.
func Respond(request []byte, r Report, version uint64, counters func() []Counters) []byte {
	current := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(r.Epoch)), version)
	if !bytes.Equal(request, current) {
		r.Partitions = counters()
	}
	if len(request) == 0 {
		return r.Encode()
	}
	response := append([]byte{versioned, byte(len(current))}, current...)
	return append(response, r.Encode()...)
}

// decodeResponse reads the response to previous.request(). It returns nil for one that is malformed.
func decodeResponse(broker int32, b []byte, previous *polled) *polled {
	p := &polled{broker: broker}
	if len(b) >= 2 && b[0] == versioned && len(b) >= 2+int(b[1]) {
		end := 2 + int(b[1])
		p.version, b = bytes.Clone(b[2:end]), b[end:]
	}
	report, err := DecodeReport(b)
	if err != nil {
		return nil
	}
	p.Report = report
	if previous != nil && len(p.version) > 0 && bytes.Equal(p.version, previous.version) {
		p.Partitions = previous.Partitions
		p.unchanged = p.Capacity == previous.Capacity && p.Stalled == previous.Stalled && p.Backlogged == previous.Backlogged
	}
	return p
}
