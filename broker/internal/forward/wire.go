package forward

import (
	"encoding/binary"
	"errors"
)

// The messages are fixed big-endian fields, some followed by record batches (docs/internals/format/peer.md).

var errMalformed = errors.New("malformed forwarded message")

// partitionBytes is the size of a Partition, with which every request begins.
const partitionBytes = 16 + 4

func (p Partition) appendTo(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(append(dst, p.Topic[:]...), uint32(p.Index))
}

func cutPartition(request []byte) (p Partition, rest []byte, _ error) {
	if len(request) < partitionBytes {
		return p, nil, errMalformed
	}
	copy(p.Topic[:], request)
	p.Index = int32(binary.BigEndian.Uint32(request[len(p.Topic):]))
	return p, request[partitionBytes:], nil
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

func cutNumbers(message []byte, numbers ...*int64) (rest []byte, _ error) {
	if len(message) < 8*len(numbers) {
		return nil, errMalformed
	}
	for i, n := range numbers {
		*n = int64(binary.BigEndian.Uint64(message[8*i:]))
	}
	return message[8*len(numbers):], nil
}
