package stream

import "errors"

// ErrNotAtHand is returned by ReadAtHand for an offset that is not in a slab: to read it may take long.
var ErrNotAtHand = errors.New("stream: data is not in memory")

// ReadAtHand is Read of what slabs hold, which never waits.
func (e *Engine) ReadAtHand(id ID, from, limit int64, maxBytes int, strictMax bool) (*Read, error) {
	c := &cursor{id: id, pos: from, limit: limit, left: maxBytes, strict: strictMax, hand: true}
	return e.run(nil, c)
}
