package userapi

import (
	"bytes"
	"io"
	"net/http"
)

// prefetchBytes of a body are admitted at a time, so that a browser that pauses holds little more than it has sent.
const prefetchBytes = 16 << 10

// prefetch reads a request's body into memory for as long as there is room in transit, and leaves the rest to the
// route. Even after an error, the caller releases what it returns.
func (t *transit) prefetch(r *http.Request) (held int64, _ error) {
	var pieces []io.Reader
	more := r.ContentLength != 0
	for more && held <= bodyBytesMax && t.take(prefetchBytes) {
		held += prefetchBytes
		piece, err := io.ReadAll(io.LimitReader(r.Body, prefetchBytes))
		if err != nil {
			return held, err
		}
		pieces = append(pieces, bytes.NewReader(piece))
		more = len(piece) == prefetchBytes
	}
	if more {
		pieces = append(pieces, r.Body)
	}
	r.Body = io.NopCloser(io.MultiReader(pieces...))
	return held, nil
}
