package remotingwire

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is the compression of a body.
type Codec uint8

// The codecs. Only gRPC clients use Gzip, which system flags cannot express.
const (
	Uncompressed Codec = 0
	LZ4          Codec = 1
	Zstd         Codec = 2
	Zlib         Codec = 3
	Gzip         Codec = 8
)

// zstdWindowMax bounds the memory of a decoder. It is the window that zstd's levels up to 19 need.
const zstdWindowMax = 8 << 20

// CodecOf returns the codec in the system flags of a send. Bit 0 says that the body is compressed, and bits 8 to 10
// name the codec.
func CodecOf(systemFlags int64) Codec {
	codec := Codec(systemFlags >> 8 & 7)
	switch {
	case systemFlags&1 == 0:
		return Uncompressed
	case codec == 0: // an older client, which knows only zlib
		return Zlib
	}
	return codec
}

// Decompress fails if the result would exceed limit.
func (c Codec) Decompress(body []byte, limit int) ([]byte, error) {
	r, err := c.open(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // reading has reported any error
	plain, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if len(plain) > limit {
		return nil, fmt.Errorf("it exceeds the limit of %d bytes", limit)
	}
	return plain, err
}

func (c Codec) open(in io.Reader) (io.ReadCloser, error) {
	switch c {
	case Zlib:
		return zlib.NewReader(in)
	case Gzip:
		return gzip.NewReader(in)
	case LZ4:
		return io.NopCloser(lz4.NewReader(in)), nil
	case Zstd:
		r, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(zstdWindowMax), zstd.WithDecoderMaxMemory(zstdWindowMax))
		if err != nil {
			return nil, err
		}
		return r.IOReadCloser(), nil
	}
	return nil, fmt.Errorf("unknown compression type %d", c)
}
