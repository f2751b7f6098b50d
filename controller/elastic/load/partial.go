package load

import (
	"bytes"
	"encoding/binary"

	"github.com/weirmq/weir/internal/host"
)

// A leader names the version of the last report that it has from a broker. If that is the broker's last too, the next
// is partial: it lists only the partitions that have had traffic since. Leaders and brokers of older releases know no
// versions, and exchange whole reports.

// versioned is the first byte of a response that has a version. A plain report never begins with it, because broker
// epochs begin at 1. It is followed by a byte that is 1 for a partial report, a byte with the length of the version,
// the version, and the report.
const versioned = 0

// polled is a broker's response to a poll.
type polled struct {
	*Report
	broker  int32
	version []byte // to be sent with the next poll; nil if the broker gave none
	partial bool
}

// request returns what to send to the broker that p came from. p may be nil.
func (p *polled) request() []byte {
	if p == nil || len(p.version) == 0 {
		return []byte{0} // no broker has this version
	}
	return p.version
}

// Traffic is a broker's counters.
type Traffic interface {
	// Traffic returns the counters of all open partitions.
	Traffic() []Counters
	// ChangedTraffic returns those that have changed since its last call. It returns false instead if partitions may
	// have opened or closed.
	ChangedTraffic() (changed []Counters, ok bool)
}

// Reporter responds to the polls of one broker. It is safe for concurrent use.
type Reporter struct {
	mu       host.Mutex
	sequence uint64 // of the last versioned response
}

// NewReporter returns a reporter whose first report is whole.
func NewReporter(h host.Host) *Reporter {
	r := &Reporter{}
	r.mu.Init(h)
	return r
}

// Respond adds the counters to a report, and encodes it as the response to a request.
func (r *Reporter) Respond(request []byte, report Report, traffic Traffic) []byte {
	if len(request) == 0 {
		report.Partitions = traffic.Traffic()
		return report.Encode()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var partial byte
	if changed, ok := traffic.ChangedTraffic(); ok && bytes.Equal(request, r.version(report.Epoch)) {
		report.Partitions, partial = changed, 1
	} else {
		report.Partitions = traffic.Traffic()
	}
	r.sequence++
	version := r.version(report.Epoch)
	response := append([]byte{versioned, partial, byte(len(version))}, version...)
	return append(response, report.Encode()...)
}

func (r *Reporter) version(epoch int64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(epoch)), r.sequence)
}

// decodeResponse returns nil for a response that is malformed.
func decodeResponse(broker int32, b []byte) *polled {
	const header = 3
	p := &polled{broker: broker}
	if len(b) >= header && b[0] == versioned && len(b) >= header+int(b[2]) {
		end := header + int(b[2])
		p.partial = b[1] != 0
		p.version, b = bytes.Clone(b[header:end]), b[end:]
	}
	report, err := DecodeReport(b)
	if err != nil {
		return nil
	}
	p.Report = report
	return p
}
