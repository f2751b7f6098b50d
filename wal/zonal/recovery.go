package zonal

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

const (
	// lastStoreWait is how long a recovery waits for the one store that it can do without. That store may have an object
	// that another has lost, and its tombstone is one more obstacle to the old writer. A store that has missed this
	// deadline once is not waited for again, so a dead zone adds it to a failover only once.
	lastStoreWait = 250 * time.Millisecond
	// undecidedAfter is how long a recovery waits for the stores that it needs, before it returns ErrUndecided.
	undecidedAfter = 10 * time.Second
)

// ErrUndecided says that too few zonal stores have responded to find the end of a WAL. The caller may try again.
var ErrUndecided = errors.New("too few zonal stores respond")

// Recovery moves what a fenced WAL has in its zonal stores to the bucket, so that the walk of the bucket finds every
// acknowledged object there (rule 108). It never says where the WAL ends. It only tells the walk when a tombstone may
// be proposed, and the walk reads the bucket again to see what has won.
//
// It belongs to the task that walks the WAL. Each call cancels the tasks that it has started before it returns.
type Recovery struct {
	Host   host.Host
	Stores []*Store // the WAL's list, as the metadata had it after the holder was fenced
	Format Format
	Bucket objectstore.Store
	// ToBucket returns nil when the key is taken, whether by these bytes or others.
	ToBucket PutFunc
	// Abandon gives up objects that the stores which respond do not have, whatever their votes. Acknowledged records
	// may then be lost silently, so the caller must treat the WAL's end as unknown.
	Abandon bool

	missedOne  bool // see lastStoreWait
	abandoning bool // with Abandon, the stores have had undecidedAfter once, which is not repeated for each key
}

// vote is one store's response about a key, with the bytes that it has there.
type vote struct {
	store    int
	response response
	object   []byte
}

// Resolve asks the stores about a key that the bucket lacks, and leaves tombstone in those that lack it too. It returns
// true if the object was never acknowledged, or is lost. Otherwise it has put something in the bucket at that key.
// acknowledged says that the object is known to have existed, so that every store must be heard before it is given up.
func (r *Recovery) Resolve(sc *host.Scope, sequence uint64, tombstone []byte, acknowledged bool) (bool, error) {
	asking, cancel := sc.Child(0)
	defer cancel()
	var votes host.Queue[vote]
	votes.Init(r.Host, len(r.Stores))
	for i, store := range r.Stores {
		if store.Objects != nil {
			r.Host.Go(asking, "zonal.vote", func(sc *host.Scope) { r.askUntilHeard(sc, &votes, i, sequence, tombstone) })
		}
	}
	verdict, object, err := r.collect(sc, &votes, acknowledged)
	switch {
	case err != nil:
		return false, err
	case verdict == neverStored:
		probe.Hit(probe.ZonalEndProven)
		return true, nil
	}
	return false, r.ToBucket(sc, sequence, object)
}

// collect waits for a verdict, and returns it with the bytes to copy.
func (r *Recovery) collect(sc *host.Scope, votes *host.Queue[vote], acknowledged bool) (verdict, []byte, error) {
	b := newBallot(len(r.Stores))
	objects := map[response][]byte{}
	giveUpAt := r.Host.Now().Add(undecidedAfter)
	for {
		switch v := b.decide(acknowledged || !r.missedOne); v {
		case copyObject:
			return v, objects[hasObject], nil
		case copyCorrupt:
			return v, objects[hasCorrupt], nil
		case neverStored:
			return v, nil, nil
		case keepWaiting:
		}
		onlyLast := b.proven() && !acknowledged
		until := giveUpAt
		if onlyLast || r.abandoning {
			until = r.Host.Now().Add(lastStoreWait)
		}
		got, err := popUntil(sc, votes, until)
		switch {
		case err == nil:
			b.record(got.store, got.response)
			objects[got.response] = got.object
		case sc.Err() != nil:
			return keepWaiting, nil, sc.Err()
		case !errors.Is(err, host.ErrTimeout):
			return keepWaiting, nil, err
		case onlyLast:
			r.missedOne = true
		case r.Abandon:
			r.abandoning = true
			return neverStored, nil, nil
		default:
			return keepWaiting, nil, r.undecided(b)
		}
	}
}

// undecided names the stores that keep a ballot from a verdict.
func (r *Recovery) undecided(b *ballot) error {
	probe.Hit(probe.ZonalUndecided)
	var reasons []string
	for i, store := range r.Stores {
		switch {
		case store.Objects == nil:
			reasons = append(reasons, fmt.Sprintf("%q is not among this node's --zonal-stores", store.Name))
		case b.responses[i] == silent:
			reasons = append(reasons, fmt.Sprintf("%q does not respond", store.Name))
		case b.responses[i] == wasEmptied:
			reasons = append(reasons, fmt.Sprintf("%q was emptied or replaced", store.Name))
		case b.responses[i] == hasCorrupt:
			reasons = append(reasons, fmt.Sprintf("%q has a corrupt copy", store.Name))
		}
	}
	return fmt.Errorf("%w: %s", ErrUndecided, strings.Join(reasons, ", "))
}

func (r *Recovery) askUntilHeard(sc *host.Scope, votes *host.Queue[vote], i int, sequence uint64, tombstone []byte) {
	pause := backoff.Exponential{Min: retryMin, Max: retryMax}
	for corrupt := 0; ; {
		var got vote
		err := within(sc, r.Host, backoff.Slow+2*requestTimeout, func(sc *host.Scope) (err error) {
			got, err = backoff.RepeatIfSlow(sc, r.Host, backoff.Slow, func(sc *host.Scope) (vote, error) {
				return r.ask(sc, i, sequence, tombstone)
			})
			return err
		})
		if err == nil && got.response == hasCorrupt {
			corrupt++
		}
		if err == nil && (got.response != hasCorrupt || corrupt == readTries) {
			votes.TryPush(got)
			return
		}
		if pause.Wait(sc, r.Host) != nil {
			return
		}
	}
}

// ask makes one attempt to put a tombstone in a store, and reports what the key holds afterwards.
func (r *Recovery) ask(sc *host.Scope, i int, sequence uint64, tombstone []byte) (vote, error) {
	store := r.Stores[i]
	key := r.Format.Key(sequence)
	err := store.Objects.PutIfAbsent(sc, key, objectstore.BytesBody(tombstone))
	if errors.Is(err, objectstore.ErrExists) {
		var object []byte
		if object, err = readWhole(sc, store.Objects, key); err != nil {
			return vote{}, err
		}
		switch r.Format.Classify(sequence, object) {
		case Whole:
			return vote{i, hasObject, object}, nil
		case Corrupt:
			return vote{i, hasCorrupt, object}, nil
		case Tombstone:
		}
	}
	if err != nil {
		return vote{}, err
	}
	// The marker is read after the tombstone is there. Read before, it would not show that the store was emptied between.
	id, err := store.Identify(sc)
	if err != nil {
		return vote{}, err
	}
	if id != store.ID {
		probe.Hit(probe.ZonalEmptiedStore)
		return vote{store: i, response: wasEmptied}, nil
	}
	return vote{store: i, response: hasVoted}, nil
}
