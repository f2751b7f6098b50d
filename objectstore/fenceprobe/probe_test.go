package fenceprobe_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/fenceprobe"
	"github.com/weirmq/weir/sim"
)

// put is a conditional write, with the atomic store from which a model builds its behaviour.
type put struct {
	sc     *host.Scope
	h      host.Host
	atomic objectstore.Store
	key    string
	body   objectstore.Body
}

type modelStore struct {
	objectstore.Store
	h     host.Host
	model func(put) error
}

func (s modelStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.model(put{sc, s.h, s.Store, key, body})
}

func atomic(p put) error { return p.atomic.PutIfAbsent(p.sc, p.key, p.body) }

func checksOnArrival(p put) error {
	return objectstore.WithCheckedWrites(p.atomic).PutIfAbsent(p.sc, p.key, p.body)
}

func checksAfterTheBody(p put) error {
	content, err := io.ReadAll(p.body.Open(p.sc))
	if err != nil {
		return err
	}
	p.body = objectstore.BytesBody(content)
	return checksOnArrival(p)
}

func storesRefusedWrites(p put) error {
	return errors.Join(atomic(p), p.atomic.Put(p.sc, p.key, p.body))
}

func losesResponses(p put) error {
	err := atomic(p)
	if p.h.Now()%2 == 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

func repeatsRequests(p put) error {
	_ = atomic(p) // the proxy has lost this response
	return atomic(p)
}

func TestOnlyStoresWithAtomicConditionsPass(t *testing.T) {
	for name, c := range map[string]struct {
		model func(put) error
		want  error
	}{
		"atomic":                {atomic, nil},
		"loses responses":       {losesResponses, nil},
		"repeats requests":      {repeatsRequests, nil},
		"checks on arrival":     {checksOnArrival, fenceprobe.ErrNotAtomic},
		"checks after the body": {checksAfterTheBody, fenceprobe.ErrNotAtomic},
		"stores refused writes": {storesRefusedWrites, fenceprobe.ErrNotAtomic},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(12) {
				latency := sim.Latency{Min: 100 * time.Microsecond << seed, Max: 300 * time.Microsecond << seed}
				w := sim.New(sim.Config{Seed: seed, Store: sim.StoreConfig{Latency: latency}})
				var verdict error
				var left []objectstore.Info
				require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) (err error) {
					verdict = fenceprobe.Check(sc, h, modelStore{w.Store(h), h, c.model})
					left, err = objectstore.List(sc, w.Store(h), "", "", 1)
					return err
				}))
				require.NoError(t, w.Close())
				require.ErrorIs(t, verdict, c.want, "seed %d", seed)
				require.Empty(t, left, "seed %d", seed)
			}
		})
	}
}
