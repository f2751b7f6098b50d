package storewatch

import (
	"container/list"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	probeAfter   = 2 * time.Second // without a response
	probeEvery   = time.Second
	probeTimeout = 3 * time.Second
	// probesMax bounds the probes in flight, because a file store's calls cannot be cancelled.
	probesMax = 4
	// abortAfter is the shortest outage that aborts calls. A saturated link also delays probes, and an upload over it
	// must not start again and again.
	abortAfter = 10 * time.Second
	// probeKey is never written: "no such object" is a response.
	probeKey = "probe/absent"
)

var errAborted = fmt.Errorf("no response since the object store's outage: %w", host.ErrTimeout)

// Store wraps an object store and detects its outages, so that a broker can report them and decide whether to give up
// its lease (rule 54). It belongs below the retries, so that it sees each attempt. It has three states:
//
//	responding  calls get responses, or there are none
//	silent      calls have had no response since the time in silent; after probeAfter, a task sends probes
//	down        a probe has failed too; only this counts as an outage, so one slow call does not
//
// Any response ends the silence and the outage. After a long outage it also cancels the calls that began earlier, which
// may be stuck on dead connections, so that their retries need not wait for a timeout. Any task may call the Store; mu
// is not held during a call.
type Store struct {
	objectstore.Store
	h       host.Host
	scope   *host.Scope
	changed func(down bool)

	mu       host.Mutex // guards the fields below
	calls    list.List  // of *call, oldest first
	silent   host.Time  // since when calls have had no response; 0 if none waits or has failed
	failed   bool       // a call has failed since then
	down     bool       // a probe has failed since then
	watching bool       // the task that runs watch has been started and has not ended
	probes   int        // in flight
}

type call struct {
	began  host.Time
	cancel func()
}

// New watches store in tasks of sc. changed is called when an outage begins or ends, and must not block.
func New(sc *host.Scope, h host.Host, store objectstore.Store, changed func(down bool)) *Store {
	s := &Store{Store: store, h: h, scope: sc, changed: changed}
	s.mu.Init(h)
	return s
}

// Outage returns how long the store has not responded, or 0 unless a probe has confirmed that.
func (s *Store) Outage() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.down {
		return 0
	}
	return s.h.Now().Sub(s.silent)
}

// do runs one call to the store.
func (s *Store) do(sc *host.Scope, fn func(*host.Scope) error) error {
	child, cancel := sc.Child(0)
	defer cancel()
	c := &call{s.h.Now(), cancel}
	s.mu.Lock()
	entry := s.calls.PushBack(c)
	if s.silent == 0 {
		s.silent = c.began
	}
	start := !s.watching
	s.watching = true
	s.mu.Unlock()
	if start {
		s.h.Go(s.scope, "store.watch", s.watch)
	}

	err := fn(child)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls.Remove(entry)
	switch {
	case responded(err):
		s.noteResponse(c.began)
	case child.Err() != nil && sc.Err() == nil: // noteResponse cancelled the call, not the caller
		err = errAborted
	case !errors.Is(err, host.ErrCancelled) && !errors.Is(err, errors.ErrUnsupported):
		s.failed = true
	}
	if s.calls.Len() == 0 && !s.failed && !s.down {
		s.silent = 0
	}
	return err
}

func responded(err error) bool { return err == nil || objectstore.Definite(err) }

// noteResponse ends the silence with the response to a request that was sent at sent. The caller holds mu.
func (s *Store) noteResponse(sent host.Time) {
	now := s.h.Now()
	if s.down {
		s.changed(false)
	}
	if s.down && now.Sub(s.silent) >= abortAfter {
		for e := s.calls.Front(); e != nil; e = e.Next() {
			if c := e.Value.(*call); c.began < sent {
				c.cancel()
			}
		}
	}
	s.silent, s.failed, s.down = 0, false, false
	if s.calls.Len() > 0 {
		s.silent = now
	}
}

// watch probes the store while it is silent, and returns when it is idle.
func (s *Store) watch(sc *host.Scope) {
	for s.h.Sleep(sc, probeEvery) == nil {
		s.mu.Lock()
		idle := s.silent == 0
		due := !idle && s.h.Now().Sub(s.silent) >= probeAfter && s.probes < probesMax
		s.watching = !idle
		if due {
			s.probes++
		}
		s.mu.Unlock()
		if idle {
			return
		}
		if due {
			s.h.Go(s.scope, "store.probe", s.probe)
		}
	}
}

func (s *Store) probe(sc *host.Scope) {
	sent := s.h.Now()
	sc, cancel := sc.Child(sent.Add(probeTimeout))
	defer cancel()
	_, err := s.Store.Head(sc, probeKey)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes--
	switch {
	case responded(err):
		s.noteResponse(sent)
	case !s.down && s.silent != 0 && s.silent <= sent: // no response has arrived since the probe was sent
		s.down = true
		s.changed(true)
	}
}

// Put implements objectstore.Store.
func (s *Store) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.do(sc, func(sc *host.Scope) error { return s.Store.Put(sc, key, body) })
}

// PutIfAbsent implements objectstore.Store.
func (s *Store) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.do(sc, func(sc *host.Scope) error { return s.Store.PutIfAbsent(sc, key, body) })
}

// GetRange implements objectstore.Store.
func (s *Store) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	return s.do(sc, func(sc *host.Scope) error { return s.Store.GetRange(sc, key, off, dst) })
}

// StreamRange implements objectstore.RangeStreamer.
func (s *Store) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return s.do(sc, func(sc *host.Scope) error { return objectstore.StreamRange(sc, s.Store, key, off, n, read) })
}

// Head implements objectstore.Store.
func (s *Store) Head(sc *host.Scope, key string) (info objectstore.Info, err error) {
	err = s.do(sc, func(sc *host.Scope) error {
		info, err = s.Store.Head(sc, key)
		return err
	})
	return info, err
}

// List implements objectstore.Store.
func (s *Store) List(sc *host.Scope, q objectstore.Query) (page objectstore.Page, err error) {
	err = s.do(sc, func(sc *host.Scope) error {
		page, err = s.Store.List(sc, q)
		return err
	})
	return page, err
}

// Delete implements objectstore.Store.
func (s *Store) Delete(sc *host.Scope, key string) error {
	return s.do(sc, func(sc *host.Scope) error { return s.Store.Delete(sc, key) })
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s *Store) DeleteBatch(sc *host.Scope, keys []string) (deleted []bool, err error) {
	err = s.do(sc, func(sc *host.Scope) error {
		deleted, err = objectstore.DeleteBatch(sc, s.Store, keys)
		return err
	})
	return deleted, err
}
