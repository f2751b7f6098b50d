package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/fenceprobe"
	"github.com/weirmq/weir/objectstore/storefile"
)

// zonalProbeMax bounds one test of a zonal store. The fencing probe would wait for ever for one that went away.
const zonalProbeMax = 30 * time.Second

// zonalProbe tests that a store can take part in fencing a WAL.
type zonalProbe func(*host.Scope, host.Host, objectstore.Store) error

func probeZonalStore(sc *host.Scope, h host.Host, store objectstore.Store) error {
	if err := objectstore.Probe(sc, h, store); err != nil {
		return err
	}
	return fenceprobe.Check(sc, h, store)
}

// probeZonalStoreForRestore does not demand atomic conditional writes. No writer is left to race with, and the restore
// may be the only way to the records in such a store.
func probeZonalStoreForRestore(sc *host.Scope, h host.Host, store objectstore.Store) error {
	return objectstore.Probe(sc, h, store)
}

// zonalStore is what the node gets for one zonal store. It makes one attempt for each call.
//
// It lets a node start while the store is down, and still keeps an untested store from holding a copy or a vote. Both
// are written with PutIfAbsent, which therefore waits for a test and fails unless that passes. A store that turns out
// to be unable to fence fails every call, so that the node reports it and takes it off its WAL's list.
//
// It also takes new settings, such as credentials. Calls use the settings that have passed until the new ones do.
//
// Any task may call it. mu guards the clients' mutable fields too, and is never held during a request.
type zonalStore struct {
	h     host.Host
	probe zonalProbe
	name  string

	mu     sync.Mutex
	latest *zonalClient // has the settings in the file
	proven *zonalClient // the last one that has passed, or nil
	// refusal says that the store cannot fence. That is the store's fault and not that of its settings, so it outlasts
	// them. The store is not tested again, because the next test may miss the race.
	refusal error
}

// zonalClient reaches a store with one version of its settings.
type zonalClient struct {
	name string
	file *storefile.File
	open func(*host.Scope) (objectstore.Store, error)

	store   objectstore.Store // nil until open has succeeded
	testing chan struct{}     // closed when the running test ends; nil if none runs
	failure error             // of the last test
}

func (s *zonalStore) use(client *zonalClient) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = client
}

// changeError says why the store still uses earlier settings. It is nil until the new ones have failed a test.
func (s *zonalStore) changeError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.proven == nil || s.refusal != nil {
		return nil
	}
	return s.latest.failure
}

// check starts a test of the latest settings, unless one is running or has decided. It returns a channel that is closed
// when the test ends, or nil if there is none.
func (s *zonalStore) check() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	client := s.latest
	if client.testing == nil && client != s.proven && s.refusal == nil {
		client.testing = make(chan struct{})
		store := client.store
		s.h.Go(nil, "server.zonal.probe", func(sc *host.Scope) { s.finish(client, s.test(sc, client, store)) })
	}
	return client.testing
}

// test opens the store if that is nil, and probes it.
func (s *zonalStore) test(sc *host.Scope, client *zonalClient, store objectstore.Store) (err error) {
	sc, cancel := sc.Child(s.h.Now().Add(zonalProbeMax))
	defer cancel()
	if store == nil {
		if store, err = client.open(sc); err != nil {
			return err
		}
		s.mu.Lock()
		client.store = store
		s.mu.Unlock()
	}
	err = s.probe(sc, s.h, store)
	if errors.Is(err, objectstore.ErrUnconditional) || errors.Is(err, fenceprobe.ErrNotAtomic) {
		return fmt.Errorf("%w: %w; a zonal store needs atomic conditional writes, so replace it, or upgrade its server "+
			"and restart this node", node.ErrZonalStores, err)
	}
	return client.file.WithSource(err)
}

func (s *zonalStore) finish(client *zonalClient, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	firstFailure := client.failure == nil
	client.failure = err
	close(client.testing)
	client.testing = nil
	switch {
	case errors.Is(err, node.ErrZonalStores):
		s.refusal = err
		s.h.Log().Error("a zonal store cannot be used", "store", s.name, "error", err)
	case client != s.latest:
	case err == nil:
		s.proven = client
		s.h.Log().Info("a zonal store has passed its test", "store", s.name)
	case firstFailure:
		s.h.Log().Warn("a zonal store has failed its test, which will be repeated", "store", s.name, "error", err)
	}
}

// reach returns the store for a call whose effect does not depend on the test.
func (s *zonalStore) reach() (objectstore.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch client := cmp.Or(s.proven, s.latest); {
	case s.refusal != nil:
		return nil, s.refusal
	case client.store == nil:
		return nil, s.untested()
	default:
		return client.store, nil
	}
}

// tested returns the store if it has passed.
func (s *zonalStore) tested() (objectstore.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.refusal != nil:
		return nil, s.refusal
	case s.proven != nil:
		return s.proven.store, nil
	}
	return nil, s.untested()
}

// untested does not wrap the test's error, whose ErrExists or ErrNotFound would pass for a response about the caller's
// key. Called with s.mu held.
func (s *zonalStore) untested() error {
	reason := "it is still running"
	if s.latest.failure != nil {
		reason = s.latest.failure.Error()
	}
	return fmt.Errorf("%s has not passed its test: %s", s.name, reason)
}

// PutIfAbsent implements objectstore.Store.
func (s *zonalStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	store, err := s.tested()
	if err != nil {
		if ended := s.check(); ended != nil {
			select {
			case <-ended:
			case <-sc.Done():
			}
		}
		store, err = s.tested()
	}
	switch {
	case err == nil:
		return store.PutIfAbsent(sc, key, body)
	case sc.Err() != nil:
		return fmt.Errorf("%w: %w", sc.Err(), err)
	}
	return err
}

// Put implements objectstore.Store.
func (s *zonalStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	store, err := s.reach()
	if err != nil {
		return err
	}
	return store.Put(sc, key, body)
}

// GetRange implements objectstore.Store.
func (s *zonalStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	store, err := s.reach()
	if err != nil {
		return err
	}
	return store.GetRange(sc, key, off, dst)
}

// StreamRange implements objectstore.RangeStreamer.
func (s *zonalStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	store, err := s.reach()
	if err != nil {
		return err
	}
	return objectstore.StreamRange(sc, store, key, off, n, read)
}

// Head implements objectstore.Store.
func (s *zonalStore) Head(sc *host.Scope, key string) (objectstore.Info, error) {
	store, err := s.reach()
	if err != nil {
		return objectstore.Info{}, err
	}
	return store.Head(sc, key)
}

// List implements objectstore.Store.
func (s *zonalStore) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	store, err := s.reach()
	if err != nil {
		return objectstore.Page{}, err
	}
	return store.List(sc, q)
}

// Delete implements objectstore.Store.
func (s *zonalStore) Delete(sc *host.Scope, key string) error {
	store, err := s.reach()
	if err != nil {
		return err
	}
	return store.Delete(sc, key)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s *zonalStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	store, err := s.reach()
	if err != nil {
		return nil, err
	}
	return objectstore.DeleteBatch(sc, store, keys)
}

// Name implements objectstore.Store.
func (s *zonalStore) Name() string { return s.name }
