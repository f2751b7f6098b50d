package objectstore

import (
	"fmt"

	"github.com/weirmq/weir/internal/host"
)

const (
	// MaxSize is the most bytes of an object: what S3 takes in one PUT.
	MaxSize = 5 << 30
	// readAllPiece is the most bytes of one request of ReadAll.
	readAllPiece = 8 << 20
)

// ReadAll reads a whole object. ErrRange means that it was replaced meanwhile, or that its size is reported wrongly.
func ReadAll(sc *host.Scope, store Store, key string) ([]byte, error) {
	info, err := store.Head(sc, key)
	if err != nil {
		return nil, err
	}
	if info.Size < 0 || info.Size > MaxSize {
		return nil, fmt.Errorf("%w: %s reports %d bytes for %s, which no object of weir has",
			ErrRange, store.Name(), info.Size, key)
	}
	raw := make([]byte, info.Size)
	for at := int64(0); at < info.Size; at += readAllPiece {
		err := store.GetRange(sc, key, at, raw[at:min(at+readAllPiece, info.Size)])
		if err != nil {
			return nil, err
		}
	}
	return raw, nil
}
