package fault

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// dataFooterSize is the distance from the magic of a data object's footer to the object's end.
const dataFooterSize = 80

// IsCopy reports whether content is an object that StoreAltered can strike: a data object, a manifest or a metadata
// snapshot. Their source still exists when they are written. An altered WAL object would be the loss of the only copy.
func IsCopy(content []byte) bool {
	footer := content[max(len(content)-dataFooterSize, 0):]
	return bytes.HasPrefix(footer, []byte("weir.obj")) ||
		bytes.HasPrefix(content, []byte("weir.man")) || bytes.HasPrefix(content, []byte("weirmeta"))
}

// Altered returns what a store keeps of content, which IsCopy has accepted, when a step of kind StoreAltered strikes.
func Altered(step Step, content []byte) []byte {
	r := step.Rand()
	switch r.IntN(4) {
	case 0: // the framing of a chunked body
		return fmt.Appendf(nil, "%x\r\n%s\r\n0\r\n\r\n", len(content), content)
	case 1:
		return slices.Clone(content[:r.IntN(len(content))])
	case 2:
		return append(slices.Clone(content), 0)
	}
	flipped := slices.Clone(content)
	flipped[r.IntN(len(flipped))] ^= 1 << r.IntN(8)
	return flipped
}

// altered returns the body that the store below is given.
func (s *store) altered(sc *host.Scope, key string, body objectstore.Body) (objectstore.Body, error) {
	if s.i.absent[StoreAltered] {
		return body, nil
	}
	content, err := io.ReadAll(objectstore.OpenBody(sc, body))
	if err != nil {
		return nil, fmt.Errorf("read the body of %s: %w", key, err)
	}
	if !IsCopy(content) {
		return body, nil
	}
	if step, ok := s.struck(StoreAltered, objectstore.OpPutIfAbsent, key); ok {
		return objectstore.BytesBody(Altered(step, content)), nil
	}
	return body, nil
}
