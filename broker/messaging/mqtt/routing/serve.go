package routing

import (
	"math"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// searchTimeout ends a read that finds nothing, well before its caller gives up.
	searchTimeout = time.Second
	// fillTimeout is how long a search goes on for more records once it has found some.
	fillTimeout = 20 * time.Millisecond
	// chunksPerRead bounds the memory that the records of a response refer to.
	chunksPerRead = 8
)

// leaderRead is one request at the leader.
type leaderRead struct {
	*ledLog
	req       *request
	selection *selection
	result    Result
}

func (r *leaderRead) run(sc *host.Scope) error {
	r.result.Next = r.req.offset
	r.result.known = r.selection.extend(r.req.skipped, r.req.keys)
	if r.result.known < r.req.skipped { // the caller sends the rest
		return nil
	}
	until := r.h.Now().Add(r.req.wait)
	if done, err := r.search(sc); done || r.req.wait == 0 {
		return err
	}
	parker := r.h.Parker()
	stop := r.partition.Watch(parker)
	err := r.poll(sc, parker, until)
	stop()
	parker.Release()
	return err
}

func (r *leaderRead) poll(sc *host.Scope, parker host.Parker, until host.Time) error {
	for {
		if done, err := r.search(sc); done {
			return err
		}
		// If the selection has gained keys, the caller has abandoned this request for a newer one. extend(0, nil) only reads
		// the count.
		superseded := r.selection.extend(0, nil) > r.result.known
		if superseded || r.h.Now() >= until || sc.Err() != nil || parker.Park(sc, until) != nil {
			return sc.Err()
		}
	}
}

// search collects matching records from r.result.Next on. It reports done when the response should be sent. Otherwise
// it has reached the end of the log without a match, and the caller may wait for more records.
func (r *leaderRead) search(sc *host.Scope) (done bool, err error) {
	got := &r.result.Fetched
	got.Start, got.End, err = r.partition.Bounds()
	if err != nil {
		return true, err
	}
	got.Next = max(got.Next, got.Start)
	until, room, used := r.h.Now().Add(searchTimeout), r.req.maxBytes, 0
	for got.Next < got.End {
		if room <= 0 || used == chunksPerRead || r.h.Now() >= until {
			return true, nil
		}
		wanted := span{got.Next, math.MaxInt64}
		if r.req.capacity == 0 { // only a read that brings its own keys can use the index
			wanted = r.candidate(r.req.keys, got.Next)
		}
		got.Next = min(wanted.from, got.End)
		if got.Next == got.End {
			break
		}
		if r.req.maxBytes <= probeBytes {
			wanted.to = wanted.from + 1
		}
		c, err := r.chunkAt(sc, wanted, got.Start)
		if err != nil || c.from == c.to {
			return true, err
		}
		before := room
		room = r.selection.collect(got, c, room)
		got.End = max(got.End, got.Next)
		if room < before {
			until = min(until, r.h.Now().Add(fillTimeout))
			used++
		}
	}
	return len(got.Records) > 0, nil
}
