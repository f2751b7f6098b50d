package fsck

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
)

// storedObject is what metadata or a manifest says of an object.
type storedObject struct {
	id       metadata.ObjectID
	size     uint64
	crc      uint32
	manifest bool
}

// manifestFile is a manifest, decoded by docs/internals/format/manifest.md. A checkpoint is an extent of length zero.
type manifestFile struct {
	id       metadata.ObjectID
	children []storedObject
	extents  map[uint64][]metadata.Coverage // by stream
}

// checkedVarints decodes a section of unsigned varints that has the checksum sum.
func checkedVarints(b []byte, sum uint64) (numbers []uint64, err error) {
	if uint64(crc(b)) != sum {
		return nil, errors.New("checksum mismatch")
	}
	for len(b) > 0 {
		value, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errors.New("malformed varint")
		}
		numbers, b = append(numbers, value), b[n:]
	}
	return numbers, nil
}

func objectIDFrom(f []uint64) metadata.ObjectID {
	return metadata.ObjectID{Broker: int32(f[0]), Epoch: int64(f[1]), Seq: f[2]}
}

// parseManifest decodes a manifest. After the magic (8 bytes), the version (4), the header's size (4) and the header's
// CRC (4) come the header and then the pages. Both are sequences of varints. The header has these fields:
//
// - once: the manifest's broker, broker epoch and sequence, and the number of children;
// - for each child: broker, broker epoch, sequence, size, CRC, payload, flags (1 marks a manifest);
// - for each page: first stream, size, CRC.
func parseManifest(b []byte) (*manifestFile, error) {
	const prefix, fixedFields, childFields, pageFields = 20, 4, 7, 3
	if len(b) < prefix || string(b[:12]) != "weir.man\x01\x00\x00\x00" {
		return nil, errors.New("not a manifest of version 1")
	}
	end := prefix + uint64(binary.LittleEndian.Uint32(b[12:]))
	if end > uint64(len(b)) {
		return nil, errors.New("the manifest header is truncated")
	}
	header, err := checkedVarints(b[prefix:end], uint64(binary.LittleEndian.Uint32(b[16:])))
	if err != nil {
		return nil, fmt.Errorf("manifest header: %w", err)
	}
	if len(header) < fixedFields || header[3] > uint64(len(header)-fixedFields)/childFields {
		return nil, errors.New("the manifest's list of children is truncated")
	}
	m := &manifestFile{id: objectIDFrom(header), extents: map[uint64][]metadata.Coverage{}}
	directory := fixedFields + childFields*header[3]
	for f := range slices.Chunk(header[fixedFields:directory], childFields) {
		m.children = append(m.children, storedObject{objectIDFrom(f), f[3], uint32(f[4]), f[6]&1 != 0})
	}
	var lastStream uint64
	for f := range slices.Chunk(header[directory:], pageFields) {
		if len(f) < pageFields || f[0] <= lastStream || f[1] > uint64(len(b))-end {
			return nil, errors.New("the manifest's page directory is malformed")
		}
		if lastStream, err = m.addPage(b[end:end+f[1]], f[0], f[2]); err != nil {
			return nil, fmt.Errorf("manifest page at byte %d: %w", end, err)
		}
		end += f[1]
	}
	if end != uint64(len(b)) {
		return nil, fmt.Errorf("the manifest's pages end at byte %d of %d", end, len(b))
	}
	return m, nil
}

// addPage decodes the page b, whose first stream is stream and whose checksum is sum, and returns its last stream. A
// page lists extents, which are runs of offsets in one child. The fields of an extent are stream, leader epoch, start
// offset, number of offsets, maximum timestamp, bytes, and the index of the child.
func (m *manifestFile) addPage(b []byte, stream, sum uint64) (uint64, error) {
	const extentFields = 7
	numbers, err := checkedVarints(b, sum)
	for f := range slices.Chunk(numbers, extentFields) {
		if len(f) < extentFields || f[0] < stream || f[6] >= uint64(len(m.children)) {
			return 0, errors.New("an extent is malformed or out of order")
		}
		child := m.children[f[6]]
		stream = f[0]
		m.extents[stream] = append(m.extents[stream], metadata.Coverage{
			LeaderEpoch: int32(f[1]), Start: int64(f[2]), End: int64(f[2] + f[3]), MaxTimestamp: int64(f[4]), Bytes: f[5],
			Object: child.id, Size: child.size, CRC: child.crc, Manifest: child.manifest,
		})
	}
	return stream, err
}
