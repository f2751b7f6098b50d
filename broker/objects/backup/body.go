package backup

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// chunkBytes is how much of an object one request reads, and so the memory of one copy.
	chunkBytes = 4 << 20
	// A response can be corrupted in transit, so an unexpected checksum counts only once sameReads reads agree.
	sameReads = 3
	readsMax  = 8
)

var (
	errChecksum = errors.New("its checksum is wrong")
	errAbsent   = errors.New("it is missing or truncated")
)

// chunkReader reads an object in ranges, and takes its checksum.
type chunkReader struct {
	sc     *host.Scope
	from   bucket.Bucket
	object manifest.Child
	buffer []byte
	unread []byte // of buffer
	offset int64  // after buffer
	sum    uint32 // up to offset
}

func newChunkReader(sc *host.Scope, from bucket.Bucket, o manifest.Child) *chunkReader {
	return &chunkReader{sc: sc, from: from, object: o, buffer: make([]byte, min(o.Size, chunkBytes))}
}

func (r *chunkReader) atEnd() bool { return r.offset == int64(r.object.Size) }

func (r *chunkReader) next() error {
	chunk := r.buffer[:min(int64(len(r.buffer)), int64(r.object.Size)-r.offset)]
	key := r.object.ID.Key(r.from.Cluster)
	err := r.from.Store.GetRange(r.sc, key, r.offset, chunk)
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrRange) {
		err = errAbsent
	}
	if err != nil {
		return fmt.Errorf("read %s from %s: %w", key, r.from.Store.Name(), err)
	}
	r.unread = chunk
	r.offset += int64(len(chunk))
	r.sum = crc32.Update(r.sum, crc32.MakeTable(crc32.Castagnoli), chunk)
	return nil
}

// storedChecksum returns the checksum of the bytes that a store holds for an object.
func storedChecksum(sc *host.Scope, b bucket.Bucket, o manifest.Child) (uint32, error) {
	seen := map[uint32]int{}
	for range readsMax {
		r := newChunkReader(sc, b, o)
		for !r.atEnd() {
			if err := r.next(); err != nil {
				return 0, err
			}
		}
		seen[r.sum]++
		if r.sum == o.CRC || seen[r.sum] == sameReads {
			return r.sum, nil
		}
	}
	return 0, fmt.Errorf("read %s from %s: each read returns different bytes", o.ID.Key(b.Cluster), b.Store.Name())
}

// objectBody is an object of another store as the body of a PUT. It fails before its last bytes if their checksum is
// not the metadata's, so that the target never holds a wrong copy.
type objectBody struct {
	from    bucket.Bucket
	object  manifest.Child
	failure atomic.Pointer[error] // of a reader
}

func (b *objectBody) Size() int64 { return int64(b.object.Size) }

// CRC32C is for objectstore.KnownCRC32C.
func (b *objectBody) CRC32C() uint32 { return b.object.CRC }

func (b *objectBody) Open(sc *host.Scope) io.Reader {
	return bodyReader{b, newChunkReader(sc, b.from, b.object)}
}

type bodyReader struct {
	body *objectBody
	*chunkReader
}

func (r bodyReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.atEnd() {
		return 0, io.EOF
	}
	if len(r.unread) == 0 {
		err := r.next()
		if err == nil && r.atEnd() && r.sum != r.object.CRC {
			err = fmt.Errorf("read %s from %s: %w", r.object.ID.Key(r.from.Cluster), r.from.Store.Name(), errChecksum)
			r.unread = nil
		}
		if err != nil && r.sc.Err() == nil { // the source has been retried already
			r.body.failure.Store(new(err))
			err = objectstore.Terminal(err)
		}
		if err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}
