package txncoord

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/internal/rpc"
)

// The methods between brokers (docs/internals/format/transaction-log.md).
const (
	methodEnroll       rpc.Method = 72
	methodWriteMarkers rpc.Method = 73
	methodFates        rpc.Method = 74
)

const (
	partitionBytes   = 20 // topic id (16), partition index (4)
	enrollHeader     = 13 // producer id (8), epoch (2), add flag (1), length of the transactional id (2)
	enrollRequestMax = enrollHeader + txn.MaxIDBytes + txn.MaxPartitions*partitionBytes
	// After its partition a marker has: producer id (8), epoch (2), commit flag (1), coordinator epoch (4), ordinal (8).
	markerBytes = partitionBytes + 23
)

var be = binary.BigEndian

// errReserved is the outcome of an enrollment that has succeeded, for a partition of the previous transaction.
var errReserved = errors.New("the partition was reserved")

// outcomes are the errors that a response can carry, each as its index. Any other travels as outcomeRetry. An error
// stands before those that it wraps.
var outcomes = []error{
	nil, coordinator.ErrNotAvailable, txn.ErrProducerID, txn.ErrFenced, txn.ErrNotEnrolled, txn.ErrConcurrent,
	txn.ErrTooLarge, txn.ErrFull, partition.ErrProducerEpoch, partition.ErrCoordinatorFenced, partition.ErrTransaction,
	errReserved,
}

const outcomeRetry = 1

func appendOutcomes(p []byte, errs []error) []byte {
	for _, err := range errs {
		i := slices.IndexFunc(outcomes, func(known error) bool { return errors.Is(err, known) })
		if i < 0 {
			i = outcomeRetry
		}
		p = append(p, byte(i))
	}
	return p
}

func decodeOutcomes(p []byte, count int) ([]error, error) {
	if len(p) != count {
		return nil, peer.ErrMalformed
	}
	errs := make([]error, count)
	for i, code := range p {
		if int(code) >= len(outcomes) {
			code = outcomeRetry
		}
		errs[i] = outcomes[code]
	}
	return errs, nil
}

func appendPartition(p []byte, x txn.Partition) []byte {
	return be.AppendUint32(append(p, x.Topic[:]...), uint32(x.Index))
}

func decodePartition(p []byte) txn.Partition {
	return txn.Partition{Topic: [16]byte(p), Index: int32(be.Uint32(p[16:]))}
}

func appendProducer(p []byte, id int64, epoch int16, flag bool) []byte {
	p = be.AppendUint16(be.AppendUint64(p, uint64(id)), uint16(epoch))
	if flag {
		return append(p, 1)
	}
	return append(p, 0)
}

func decodeProducer(p []byte) (id int64, epoch int16, flag bool) {
	return int64(be.Uint64(p)), int16(be.Uint16(p[8:])), p[10] != 0
}

func encodeEnrollment(e Enrollment) []byte {
	p := make([]byte, 0, enrollHeader+len(e.ID)+len(e.Partitions)*partitionBytes)
	p = appendProducer(p, e.Producer.ID, e.Producer.Epoch, e.Add)
	p = append(be.AppendUint16(p, uint16(len(e.ID))), e.ID...)
	for _, x := range e.Partitions {
		p = appendPartition(p, x)
	}
	return p
}

func decodeEnrollment(p []byte) (e Enrollment, err error) {
	if len(p) < enrollHeader {
		return e, peer.ErrMalformed
	}
	end := enrollHeader + int(be.Uint16(p[enrollHeader-2:]))
	if end > len(p) || (len(p)-end)%partitionBytes != 0 {
		return e, peer.ErrMalformed
	}
	e.ID = string(p[enrollHeader:end])
	e.Producer.ID, e.Producer.Epoch, e.Add = decodeProducer(p)
	for x := range slices.Chunk(p[end:], partitionBytes) {
		e.Partitions = append(e.Partitions, decodePartition(x))
	}
	return e, nil
}

func encodeEnrolled(ordinal int64, errs []error) []byte {
	return appendOutcomes(be.AppendUint64(nil, uint64(ordinal)), errs)
}

func decodeEnrolled(p []byte, count int) (ordinal int64, errs []error, err error) {
	if len(p) < 8 {
		return -1, nil, peer.ErrMalformed
	}
	errs, err = decodeOutcomes(p[8:], count)
	return int64(be.Uint64(p)), errs, err
}

// markerWrite is a marker for one partition.
type markerWrite struct {
	target txn.Partition
	marker partition.Marker
}

func (w markerWrite) appendTo(p []byte) []byte {
	m := &w.marker
	p = appendProducer(appendPartition(p, w.target), m.ProducerID, m.ProducerEpoch, m.Commit)
	return be.AppendUint64(be.AppendUint32(p, uint32(m.CoordinatorEpoch)), uint64(m.Ordinal))
}

func decodeMarkerWrites(p []byte) (list []markerWrite, err error) {
	if len(p)%markerBytes != 0 {
		return nil, peer.ErrMalformed
	}
	for x := range slices.Chunk(p, markerBytes) {
		m := partition.Marker{CoordinatorEpoch: int32(be.Uint32(x[31:])), Ordinal: int64(be.Uint64(x[35:]))}
		m.ProducerID, m.ProducerEpoch, m.Commit = decodeProducer(x[partitionBytes:])
		list = append(list, markerWrite{decodePartition(x), m})
	}
	return list, nil
}
