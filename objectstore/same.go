package objectstore

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// holds reports whether the object at key has exactly the bytes of body: a conditional put that lost to it has
// lost to itself, earlier (PROTOCOL rule 19). An object that is not there is an error.
func holds(sc *host.Scope, store Store, key string, body Body) (bool, error) {
	err := compare(sc, store, key, body)
	if _, differs := errors.AsType[*ConflictError](err); differs {
		return false, nil
	}
	return err == nil, err
}

// PutIfAbsent implements Store. What an earlier attempt put without an answer is its own.
func (s *retrying) PutIfAbsent(sc *host.Scope, key string, body Body) error {
	unknown := false
	err := s.sending(body).call(sc, OpPutIfAbsent, key, func(sc *host.Scope) error {
		err := s.store.PutIfAbsent(sc, key, body)
		if unknown && errors.Is(err, ErrExists) {
			return fmt.Errorf("put %s: %w: %w", key, ErrExistsUnknown, err)
		}
		unknown = unknown || err != nil && !Definite(err)
		return err
	})
	if !errors.Is(err, ErrExistsUnknown) {
		return err
	}
	switch same, e := holds(sc, s, key, body); {
	case e != nil:
		return err // whose it is stays open
	case same:
		probe.Hit(probe.StoreOwnExists)
		return nil
	}
	probe.Hit(probe.StoreOtherExists)
	return fmt.Errorf("put %s: %w: the existing object has different content", key, ErrExists)
}
