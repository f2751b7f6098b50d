package reference

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

const (
	mib = 1 << 20

	getBytesMax = 8 * mib // of a merged GET in package stream

	// Each batch has one record, whose value is marker, a check.Value and zeros.
	batchBytes = 128
	valueBytes = 59
	marker     = "\xf7weirDAY"
)

// byteScale is the number of real bytes that one byte of a batch stands for. Brokers measure traffic and pending
// uploads in batch bytes, so their settings are divided by it.
type byteScale int64

// recordBytes returns the message bytes that one record stands for.
func (s byteScale) recordBytes() int64 { return batchBytes * int64(s) }

// down converts a real size or rate to a setting of a node.
func (s byteScale) down(size float64) int64 { return max(1, int64(size/float64(s))) }

// frames converts a real size of the WAL or its buffers. A WAL frame is padded to 4 KiB and usually holds one record,
// so the result has a frame for each record that fits at full scale.
func (s byteScale) frames(size int64) int64 { return size / s.recordBytes() * 4096 }

// realSize returns the size of p with every record value at full scale and all other bytes as they are.
func (s byteScale) realSize(p []byte) int64 {
	return int64(len(p)) + int64(bytes.Count(p, []byte(marker)))*(s.recordBytes()-valueBytes)
}

// wireSize returns what a transfer counts for. The sizes of GETs do not scale: reading an index, neighbouring
// checkpoints or a read-ahead window takes in all records of a scaled object. A GET therefore counts for no more
// records than the largest one holds at full scale.
func (s byteScale) wireSize(op sim.Op, p []byte) int64 {
	if op == sim.OpStoreGet {
		return min(s.realSize(p), int64(len(p))+getBytesMax)
	}
	return s.realSize(p)
}

// Load implements zone.Scale: only batches count against a scaled capacity.
func (byteScale) Load(p []byte) int { return bytes.Count(p, []byte(marker)) * batchBytes }

// Size implements zone.Scale.
func (s byteScale) Size(p []byte) int64 { return s.realSize(p) }

// smoothing lets a record cross a link in the time of a real batch. Otherwise its size alone would make brokers hedge
// the PUTs of WAL and relay objects. Uploads are as large at full scale, and are left alone.
func (s byteScale) smoothing(uploadBytes int64) sim.Smoothing {
	return sim.Smoothing{Parts: int64(s / byteScaleFine), Largest: uploadBytes / 4, Backlog: 3 * time.Second}
}

func encodeValue(v check.Value) (p [valueBytes]byte) {
	binary.BigEndian.PutUint64(p[copy(p[:], marker):], uint64(v))
	return p
}

func decodeValue(p []byte) (v check.Value, ok bool) {
	if len(p) != valueBytes {
		return 0, false
	}
	v = check.Value(binary.BigEndian.Uint64(p[len(marker):]))
	return v, encodeValue(v) == [valueBytes]byte(p)
}
