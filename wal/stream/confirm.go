package stream

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
)

// putConfirmed stores the object of p and confirms it, because its commit lets the WAL be trimmed (rule 119).
func (e *Engine) putConfirmed(sc *host.Scope, p *plan) error {
	reads := e.cfg.ConfirmStore
	if reads == nil {
		reads = e.store
	}
	err := confirm.Upload(sc, e.h.Log(), e.store, reads, p.key, p.body)
	if _, differs := errors.AsType[*objectstore.ConflictError](err); !differs {
		return err
	}
	// The key holds other bytes. A valid object comes from a copy of this broker. Anything else is an earlier attempt of
	// this upload that the store has altered, which must not stop the broker.
	w := Rewriter{Host: e.h, Store: reads}
	valid, readErr := w.holdsValidObject(sc, p.key)
	switch {
	case readErr != nil:
		return readErr
	case !valid:
		return confirm.Altered(e.h.Log(), reads, p.key, "an earlier attempt has left a corrupt object")
	}
	return e.fatal(clonedError{err})
}

// holdsValidObject reports whether the object at key passes all its checksums, or is of a newer format.
func (w *Rewriter) holdsValidObject(sc *host.Scope, key string) (bool, error) {
	info, err := w.Store.Head(sc, key)
	if err != nil {
		return false, err
	}
	w.openSource()
	loc := Location{Key: key, Size: info.Size}
	index, err := w.readIndex(sc, loc)
	switch {
	case errors.Is(err, ErrVersion):
		return true, nil
	case errors.Is(err, ErrDamaged):
		return false, nil
	case err != nil:
		return false, err
	}
	corrupt, err := w.corruptBlocks(sc, loc, index)
	return len(corrupt) == 0, err
}
