package objectstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/weirmq/weir/internal/host"
)

// ErrChecksum is the transient error of a put whose bytes did not fit their checksum when they reached the store.
var ErrChecksum = errors.New("objectstore: the store has received other bytes than were sent")

// probeSecond writes and tests a second object at key, beside the one at first.
func probeSecond(sc *host.Scope, s *retrying, key, first string, nonce []byte) error {
	if err := probeContent(sc, s, key, nonce); err != nil {
		return err
	}
	return probeOrder(sc, s, key, first)
}

// probeOrder refuses a store that lists by another order than that of keys, as rclone does by time. A node would start
// on it while it is empty and take records, but could not verify the store at its next start.
func probeOrder(sc *host.Scope, s *retrying, lower, higher string) error {
	err := s.call(sc, OpList, lower, func(sc *host.Scope) error {
		page, err := List(sc, s.store, lower, "", 3)
		if err == nil && len(page) == 2 && page[0].Key == higher {
			err = fmt.Errorf("%w: %s lists %s before %s; use a store that lists in key order",
				errWrong, s.Name(), higher, lower)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("list two test objects: %w", wrongForGood(err))
	}
	return nil
}

// probeContent sends the forms of request that the rest of Probe does not: an unconditional PUT of a body that does not
// know its checksum, a HEAD of an object that exists, and a read of a whole object.
func probeContent(sc *host.Scope, s *retrying, key string, nonce []byte) error {
	content := bytes.Repeat(nonce, 4)
	unknownChecksum := struct{ Body }{BytesBody(content)}
	if err := s.Put(sc, key, unknownChecksum); err != nil {
		return fmt.Errorf("write a second test object: %w", err)
	}
	err := s.call(sc, OpGet, key, func(sc *host.Scope) error {
		info, err := s.store.Head(sc, key)
		if err != nil {
			return err
		}
		if info.Size != int64(len(content)) {
			return fmt.Errorf("%w: %s keeps %d bytes under %s, although %d were sent; use a store that keeps objects unchanged",
				errWrong, s.Name(), info.Size, key, len(content))
		}
		got := make([]byte, len(content))
		err = s.store.GetRange(sc, key, 0, got)
		if err == nil && !bytes.Equal(got, content) {
			err = fmt.Errorf("%w: %s keeps other bytes under %s than were sent; use a store that keeps objects unchanged",
				errWrong, s.Name(), key)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read the test object back: %w", wrongForGood(err))
	}
	return nil
}

// probeChecksum sends bytes that do not fit their checksum, from which a store's adapter learns whether its server
// verifies checksums. Either outcome is acceptable: the uploads to a server that does not are read back.
func probeChecksum(sc *host.Scope, s *retrying, key string) {
	// An error may be a passing failure, or a rejection that the adapter does not know. So there are two attempts.
	for range 2 {
		err := s.attempt(sc, s.h.Now(), func(sc *host.Scope) error { return s.store.Put(sc, key, &changingBody{}) })
		if err == nil || errors.Is(err, ErrChecksum) {
			return
		}
	}
}

// changingBody has other content each time it is opened, so it differs from a checksum that was taken beforehand.
type changingBody struct{ opened byte }

func (b *changingBody) Size() int64 { return 1 }

func (b *changingBody) Open(*host.Scope) io.Reader {
	b.opened++
	return bytes.NewReader([]byte{b.opened})
}
