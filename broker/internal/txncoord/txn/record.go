package txn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// LogTopic is the internal topic that holds the records.
const LogTopic = "__transaction_state"

// ErrCorrupt is wrapped by the error for a record or snapshot that cannot be decoded.
var ErrCorrupt = errors.New("transaction log is corrupt")

const (
	recordMagic   = 'T'
	formatVersion = 1
	// pipelinedVersion has the same layout, and marks a record of a pipelined transaction. It needs feature level 10.
	pipelinedVersion = 2
	// storedPartitionsMax exceeds MaxPartitions, because a new coordinator adds the reserved partitions of a transaction.
	storedPartitionsMax = 2 * MaxPartitions

	recordPrefix   = 9  // magic, version, status, id length, partition count
	recordFields   = 48 // from the producer id to the update time
	checksumBytes  = 4
	partitionBytes = 20 // topic id (16), partition index (4)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func recordSize(idBytes, partitions int) int {
	return recordPrefix + recordFields + idBytes + partitions*partitionBytes + checksumBytes
}

// size returns the bytes that e takes in a snapshot.
func (e *Entry) size() int {
	size := recordSize(len(e.ID), len(e.Partitions))
	if e.Earlier != nil {
		size += e.Earlier.size()
	}
	return size
}

// appendTo appends e as a record.
func (e *Entry) appendTo(p []byte) []byte {
	be, start := binary.BigEndian, len(p)
	version := byte(formatVersion)
	if e.Pipelined {
		version = pipelinedVersion
	}
	p = append(p, recordMagic, version, byte(e.Status))
	p = be.AppendUint16(p, uint16(len(e.ID)))
	p = be.AppendUint32(p, uint32(len(e.Partitions)))
	for _, producer := range [...]Producer{e.Producer, e.Previous} {
		p = be.AppendUint16(be.AppendUint64(p, uint64(producer.ID)), uint16(producer.Epoch))
	}
	p = be.AppendUint32(p, uint32(e.TimeoutMs))
	for _, n := range [...]int64{e.Ordinal, e.StartMs, e.UpdateMs} {
		p = be.AppendUint64(p, uint64(n))
	}
	p = append(p, e.ID...)
	for _, x := range e.Partitions {
		p = be.AppendUint32(append(p, x.Topic[:]...), uint32(x.Index))
	}
	return be.AppendUint32(p, crc32.Checksum(p[start:], castagnoli))
}

// DecodeRecord decodes exactly one record.
func DecodeRecord(record []byte) (Entry, error) {
	e, rest, err := decodeRecord(record)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%w: %d bytes follow a record", ErrCorrupt, len(rest))
	}
	return e, err
}

func isKnown(version byte, status Status) bool {
	return version == formatVersion && status <= Dead || version == pipelinedVersion && status.open()
}

// decodeRecord reads one record off p.
func decodeRecord(p []byte) (e Entry, rest []byte, err error) {
	be := binary.BigEndian
	if len(p) < recordPrefix || p[0] != recordMagic || !isKnown(p[1], Status(p[2])) {
		return e, nil, fmt.Errorf("%w: unknown record header %x", ErrCorrupt, p[:min(len(p), 3)])
	}
	idBytes, count := int(be.Uint16(p[3:])), be.Uint32(p[5:])
	if count > storedPartitionsMax || recordSize(idBytes, int(count)) > len(p) {
		return e, nil, fmt.Errorf("%w: a record with %d partitions in %d bytes", ErrCorrupt, count, len(p))
	}
	end := recordSize(idBytes, int(count)) - checksumBytes
	if crc32.Checksum(p[:end], castagnoli) != be.Uint32(p[end:]) {
		return e, nil, fmt.Errorf("%w: record checksum mismatch", ErrCorrupt)
	}
	f := p[recordPrefix:end]
	e = Entry{
		ID: string(f[recordFields : recordFields+idBytes]), Status: Status(p[2]), Pipelined: p[1] == pipelinedVersion,
		Producer:  Producer{int64(be.Uint64(f)), int16(be.Uint16(f[8:]))},
		Previous:  Producer{int64(be.Uint64(f[10:])), int16(be.Uint16(f[18:]))},
		TimeoutMs: int32(be.Uint32(f[20:])), Ordinal: int64(be.Uint64(f[24:])),
		StartMs: int64(be.Uint64(f[32:])), UpdateMs: int64(be.Uint64(f[40:])),
	}
	for f = f[recordFields+idBytes:]; len(f) > 0; f = f[partitionBytes:] {
		e.Partitions = append(e.Partitions, Partition{[16]byte(f), int32(be.Uint32(f[16:]))})
	}
	return e, p[end+checksumBytes:], nil
}
