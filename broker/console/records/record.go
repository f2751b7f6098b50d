package records

import (
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/schema"
)

// The states of a Record. An ordinary one has none.
const (
	stateCommitted    = "committed"
	stateAborted      = "aborted"
	stateUndecided    = "undecided" // at or after the last stable offset
	stateCommitMarker = "commit marker"
	stateAbortMarker  = "abort marker"
	stateTooLarge     = "too large" // stands for a batch that exceeds the console's limits
)

// Record is a record whose fields may be shortened.
type Record struct {
	Partition   int32    `json:"partition"`
	Offset      int64    `json:"offset"`
	Timestamp   int64    `json:"timestamp"` // Unix milliseconds, or -1
	AppendTime  bool     `json:"appendTime"`
	Key         *Bytes   `json:"key"`
	Value       *Bytes   `json:"value"`
	Headers     []Header `json:"headers"`
	HeaderCount int      `json:"headerCount"`
	State       string   `json:"state"`
	Codec       string   `json:"codec"`
	ProducerID  int64    `json:"producerId,string"`
}

// Bytes is the beginning of a field that is not null.
type Bytes struct {
	Size int    `json:"size"` // of the whole field
	Data []byte `json:"data"`
	// Schema is set for a key or value that names one. Decoded is then its JSON, unless Schema has an error.
	Schema  *schema.Info `json:"schema,omitempty"`
	Decoded *Bytes       `json:"decoded,omitempty"`
}

// Header is a record header. Its key need not be UTF-8.
type Header struct {
	Key   *Bytes `json:"key"`
	Value *Bytes `json:"value"`
}

// Clip bounds what a Record keeps.
type Clip struct {
	Field   int // bytes of the key, and of the value
	Headers int
	Header  int // bytes of a header's key, and of its value

	raw bool // schemas are not applied
}

// The sizes of a record in a list, on its own, and for a download.
var (
	clipRow    = Clip{Field: 512, Headers: 8, Header: 64}
	ClipDetail = Clip{Field: 1 << 20, Headers: 500, Header: 2 << 10}
	ClipFields = Clip{Field: unpackedBytesMax, raw: true}
)

func clipped(field []byte, limit int) *Bytes {
	if field == nil {
		return nil
	}
	return &Bytes{Size: len(field), Data: append([]byte{}, field[:min(len(field), limit)]...)}
}

// record copies r, whose memory the decoder reuses.
func (c Clip) record(b batch.Batch, r *batch.Record, state string) Record {
	out := Record{
		Offset: r.Offset, Timestamp: r.Timestamp, AppendTime: b.LogAppendTime(), State: state,
		Key: clipped(r.Key, c.Field), Value: clipped(r.Value, c.Field),
		Codec: b.Codec().String(), ProducerID: b.ProducerID(),
	}
	for _, h := range r.Headers[:min(len(r.Headers), c.Headers)] {
		out.Headers = append(out.Headers, Header{clipped([]byte(h.Key), c.Header), clipped(h.Value, c.Header)})
	}
	return out
}
