package fenceprobe

import (
	"bytes"
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// contentBytes exceeds the buffer of an HTTP client, so that the store receives the request before the pause.
	contentBytes = 16 << 10
	// releaseInterval gives all writers of a round time to connect and to send their headers.
	releaseInterval = 50 * time.Millisecond
)

func contentOf(writer int) []byte { return bytes.Repeat([]byte{byte('a' + writer)}, contentBytes) }

// pausedBody holds its last byte back until the next multiple of releaseInterval after start. All requests of a round
// are then open before any is complete, which exposes a store that checks the condition on arrival. They also complete
// together, which exposes one that checks after reading the body but takes no lock.
//
// The writers meet by the clock and not at a barrier, because a correct store may serve them one at a time, and
// some clients read a body twice.
type pausedBody struct {
	h       host.Host
	start   host.Time
	content []byte
}

func (b pausedBody) Size() int64 { return int64(len(b.content)) }

// CRC32C lets an S3 client send the checksum in a header. For a trailer it would buffer the whole body.
func (b pausedBody) CRC32C() uint32 {
	crc, _ := objectstore.KnownCRC32C(objectstore.BytesBody(b.content)) // it is always known of bytes
	return crc
}

func (b pausedBody) Open(sc *host.Scope) io.Reader {
	last := len(b.content) - 1
	return io.MultiReader(bytes.NewReader(b.content[:last]), pause{b, sc}, bytes.NewReader(b.content[last:]))
}

// pause is an empty reader that ends at the body's next release time.
type pause struct {
	body pausedBody
	sc   *host.Scope
}

func (p pause) Read([]byte) (int, error) {
	elapsed := p.body.h.Now().Sub(p.body.start)
	if err := p.body.h.Sleep(p.sc, releaseInterval-elapsed%releaseInterval); err != nil {
		return 0, err
	}
	return 0, io.EOF
}
