package objectstore

import (
	"bytes"
	"io"

	"github.com/weirmq/weir/internal/host"
)

// RangeStreamer is a Store that can deliver a range as it arrives, so that the caller needs no buffer for all of it.
type RangeStreamer interface {
	// StreamRange is GetRange of n > 0 bytes at off >= 0. It calls read with a reader of those bytes, and again from
	// their start for each retry. read consumes all of them or returns the reader's error, and must not keep the
	// reader. What it has read is valid only if StreamRange returns nil.
	StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error
}

// StreamRange streams a range if s is a RangeStreamer, and otherwise reads it into a temporary buffer.
func StreamRange(sc *host.Scope, s Store, key string, off, n int64, read func(io.Reader) error) error {
	if streamer, ok := s.(RangeStreamer); ok {
		return streamer.StreamRange(sc, key, off, n, read)
	}
	p := make([]byte, n)
	if err := s.GetRange(sc, key, off, p); err != nil {
		return err
	}
	return read(bytes.NewReader(p))
}

// Fill returns a read function for StreamRange that fills dst.
func Fill(dst []byte) func(io.Reader) error {
	return func(r io.Reader) error {
		_, err := io.ReadFull(r, dst)
		return err
	}
}

func (s *prefixed) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	if err := CheckKey(key); err != nil {
		return err
	}
	return StreamRange(sc, s.store, s.prefix+key, off, n, read)
}

func (s *retrying) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return s.call(sc, OpGet, key, func(sc *host.Scope) error { return StreamRange(sc, s.store, key, off, n, read) })
}

func (s checkedWrites) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return StreamRange(sc, s.Store, key, off, n, read)
}

// StreamRange implements RangeStreamer.
func (m *Metered) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	start := m.clock.Now()
	return m.count(OpGet, start, n, StreamRange(sc, m.store, key, off, n, read))
}
