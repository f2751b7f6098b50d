package confirm

import (
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// digest describes some bytes. It uses the IEEE polynomial, because each block of a data object ends with its own
// CRC-32C. That gives all objects with blocks of the same sizes one CRC-32C, whatever their records.
type digest struct {
	size int64
	crc  uint32
}

func (d *digest) add(p []byte) {
	d.size += int64(len(p))
	d.crc = crc32.Update(d.crc, crc32.IEEETable, p)
}

// readFrom adds the bytes of r until d describes size bytes.
func (d *digest) readFrom(r io.Reader, buffer []byte, size int64) error {
	for d.size < size {
		n, err := io.ReadFull(r, buffer[:min(int64(len(buffer)), size-d.size)])
		d.add(buffer[:n])
		if err != nil {
			return err
		}
	}
	return nil
}

// sentBody takes the digest of a body while the store reads it. A second pass would read the WAL, or the inputs of a
// merge, again.
type sentBody struct {
	objectstore.Body
	whole atomic.Pointer[digest] // from the last reader that reached the end

	verified, synced atomic.Bool
}

// Unwrap lets a store see the kind of the body.
func (b *sentBody) Unwrap() objectstore.Body { return b.Body }

// Open implements objectstore.Body.
func (b *sentBody) Open(sc *host.Scope) io.Reader { return &sentReader{body: b, r: b.Body.Open(sc)} }

// digest returns the digest of the body. It reads the body only if the store reported success without doing so.
func (b *sentBody) digest(sc *host.Scope) (digest, error) {
	if whole := b.whole.Load(); whole != nil {
		return *whole, nil
	}
	var d digest
	err := d.readFrom(objectstore.OpenBody(sc, b.Body), make([]byte, min(b.Size(), bufferBytes)), b.Size())
	return d, err
}

type sentReader struct {
	body *sentBody
	r    io.Reader
	read digest
}

func (s *sentReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.read.add(p[:n])
	if n > 0 && s.read.size == s.body.Size() {
		s.body.whole.Store(new(s.read))
	}
	return n, err
}

// Synced tells Put that weir's own file store has written body to its file and synced it. No server stands in between,
// and reading every object back would take as much of the disk's bandwidth again.
func Synced(body objectstore.Body) {
	if sent := sentOf(body); sent != nil {
		sent.synced.Store(true)
	}
}

// Verified tells Upload that the store has accepted body with its checksum, and is known to reject a wrong one.
func Verified(body objectstore.Body) {
	if sent := sentOf(body); sent != nil {
		sent.verified.Store(true)
	}
}

func sentOf(body objectstore.Body) *sentBody {
	switch b := body.(type) {
	case *sentBody:
		return b
	case interface{ Unwrap() objectstore.Body }:
		return sentOf(b.Unwrap())
	}
	return nil
}
