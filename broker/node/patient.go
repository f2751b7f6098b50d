package node

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// deniedRead is how long a range read that the store denies is tried again while the node serves. A reader waits with
// memory that other readers need, of objects that they may well be allowed to read, and asks again by itself.
const deniedRead = 2 * time.Second

// storeRetryMax is the longest pause between attempts, and so how late a broker may notice that an outage has ended.
const storeRetryMax = 1500 * time.Millisecond

// patientStore is the object store with retries, for each kind of call as long as who waits for it can wait.
type patientStore struct {
	objectstore.Store // what is not told apart, and all of a start
	puts, reads       objectstore.Store
	deletes           objectstore.Store
	serving           atomic.Bool
	lacksLease        func() bool // nil if the metadata cannot be outdated
}

// patient returns the store with retries.
func (n *Node) patient() *patientStore {
	p := newPatientStore(n.h, &n.cfg, n.store)
	p.lacksLease = func() bool {
		left, needsOne := n.LeaseLeft()
		return needsOne && left == 0
	}
	return p
}

func newPatientStore(h host.Host, cfg *Config, store objectstore.Store) *patientStore {
	with := func(p objectstore.Policy) objectstore.Store {
		p.Max = storeRetryMax
		return objectstore.WithRetry(h, store, p)
	}
	call := cmp.Or(cfg.StoreCall, storeCall)
	p := &patientStore{
		Store:   with(objectstore.Policy{Total: call}),
		reads:   with(objectstore.Policy{Total: call, Denied: deniedRead}),
		deletes: with(objectstore.Policy{Total: call, Denied: -1}),
	}
	if put := cmp.Or(cfg.StorePut, storeCall); put != call {
		p.puts = with(objectstore.Policy{Total: put})
	} else {
		p.puts = p.Store
	}
	return p
}

// Put implements objectstore.Store.
func (p *patientStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return p.puts.Put(sc, key, body)
}

// PutIfAbsent implements objectstore.Store.
func (p *patientStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if objectstore.IsBulk(body) {
		return p.puts.PutIfAbsent(sc, key, body)
	}
	return p.Store.PutIfAbsent(sc, key, body)
}

// Delete implements objectstore.Store. A key that is locked is denied for long: who deletes has others to go on with.
func (p *patientStore) Delete(sc *host.Scope, key string) error { return p.deletes.Delete(sc, key) }

// GetRange implements objectstore.Store. A start fails where a read fails, so it waits until rights are back.
func (p *patientStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if p.serving.Load() {
		return p.doubtAbsence(key, p.reads.GetRange(sc, key, off, dst))
	}
	return p.Store.GetRange(sc, key, off, dst)
}

// StreamRange implements objectstore.RangeStreamer.
func (p *patientStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	if p.serving.Load() {
		return p.doubtAbsence(key, objectstore.StreamRange(sc, p.reads, key, off, n, read))
	}
	return objectstore.StreamRange(sc, p.Store, key, off, n, read)
}

// doubtAbsence turns the absence of a data object or a manifest into a passing failure while the broker has no lease.
// Its metadata may then refer to objects that the cluster has merged and deleted, and readers would report them lost.
func (p *patientStore) doubtAbsence(key string, err error) error {
	if !errors.Is(err, objectstore.ErrNotFound) || p.lacksLease == nil || !p.lacksLease() {
		return err
	}
	if _, _, otherKey := metadata.ParseKey(key); otherKey != nil { // the scan of a WAL must still find its end
		return err
	}
	return fmt.Errorf("%w: the cluster may have replaced object %s while this broker has no lease; check the "+
		"broker's connection to the controllers", objectstore.ErrGaveUp, key)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (p *patientStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, p.deletes, keys)
}
