package confirm

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

var (
	content  = bytes.Repeat([]byte("0123456789"), 100_000)
	errReset = errors.New("connection reset")
)

// oneObject is a store with room for one object.
type oneObject struct {
	objectstore.Store
	keep    func(sent []byte) []byte      // nil drops the object
	respond func(stored []byte) io.Reader // what a GET returns of a range
	report  func(objectstore.Body)        // Synced, Verified or nil

	stored []byte
	gets   int
}

func (s *oneObject) Name() string { return "the test's store" }

func (s *oneObject) PutIfAbsent(sc *host.Scope, _ string, body objectstore.Body) error {
	sent, err := io.ReadAll(objectstore.OpenBody(sc, body))
	s.stored = s.keep(sent)
	if s.report != nil {
		s.report(body)
	}
	return err
}

func (s *oneObject) Head(*host.Scope, string) (objectstore.Info, error) {
	return objectstore.Info{Size: int64(len(s.stored))}, nil
}

func (s *oneObject) StreamRange(_ *host.Scope, _ string, off, n int64, read func(io.Reader) error) error {
	s.gets++
	if s.stored == nil {
		return objectstore.ErrNotFound
	}
	if _, err := objectstore.Span(off, int(n), int64(len(s.stored))); err != nil {
		return err
	}
	if s.respond != nil {
		return read(s.respond(s.stored[off:][:n]))
	}
	return read(bytes.NewReader(s.stored[off:][:n]))
}

func (s *oneObject) Delete(*host.Scope, string) error {
	s.stored = nil
	return nil
}

func (s *oneObject) put() error {
	return Upload(nil, slog.New(slog.DiscardHandler), s, s, "k", objectstore.BytesBody(content))
}

func flipped(p []byte, at int) []byte {
	p = slices.Clone(p)
	p[at] ^= 1
	return p
}

func faithful(sent []byte) []byte { return sent }

func TestAnAlteredObjectIsReportedAndDeleted(t *testing.T) {
	for finding, keep := range map[string]func([]byte) []byte{
		"does not exist":          func([]byte) []byte { return nil },
		"fewer than its 1000000":  func(p []byte) []byte { return p[:len(p)-1] },
		"1000001 bytes instead":   func(p []byte) []byte { return append(p, 0) },
		"right size, but other c": func(p []byte) []byte { return flipped(p, 777_777) },
	} {
		s := &oneObject{keep: keep}
		err := s.put()
		require.ErrorIs(t, err, ErrAltered)
		require.ErrorContains(t, err, finding)
		require.Nil(t, s.stored)
	}
}

func TestOnlyTheUploadsOfAStoreThatVerifiesChecksumsAreNotReadBack(t *testing.T) {
	for name, c := range map[string]struct {
		report              func(objectstore.Body)
		uploadGets, putGets int
	}{
		"a store that ignores checksums": {nil, 1, 1},
		"one that verifies them":         {Verified, 0, 1},
		"the file store":                 {Synced, 0, 0},
	} {
		s := &oneObject{keep: faithful, report: c.report}
		require.NoError(t, s.put())
		require.Equal(t, c.uploadGets, s.gets, name)
		s.gets = 0
		require.NoError(t, Put(nil, slog.New(slog.DiscardHandler), s, "k", objectstore.BytesBody(content)))
		require.Equal(t, c.putGets, s.gets, name)
	}
	framing := &oneObject{keep: func(p []byte) []byte { return append([]byte("f4240\r\n"), p...) }, report: Verified}
	require.ErrorIs(t, framing.put(), ErrAltered)
}

func TestABadNetworkIsNotTakenForAnAlteredObject(t *testing.T) {
	s := &oneObject{keep: faithful}
	for name, c := range map[string]struct {
		respond   func([]byte) io.Reader
		confirmed bool
	}{
		"two corrupt responses": {func(p []byte) io.Reader {
			if s.gets <= 2 {
				p = flipped(p, 5)
			}
			return bytes.NewReader(p)
		}, true},
		"every request ends early": {func(p []byte) io.Reader {
			return io.MultiReader(bytes.NewReader(p[:min(len(p), 300_000)]), iotest.ErrReader(errReset))
		}, true},
		"every response is corrupt": {func(p []byte) io.Reader { return bytes.NewReader(flipped(p, s.gets)) }, false},
		"no response":               {func([]byte) io.Reader { return iotest.ErrReader(errReset) }, false},
	} {
		s.gets = 0
		s.respond = c.respond
		err := s.put()
		require.Equal(t, c.confirmed, err == nil, "%s: %v", name, err)
		require.NotErrorIs(t, err, ErrAltered, name)
		require.Equal(t, content, s.stored, name)
	}
}
