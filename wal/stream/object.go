package stream

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream/internal/rangeget"
	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

// index returns the verified index of the object at loc, from the cache if it is there.
func (o *objectCache) index(sc *host.Scope, id ID, loc Location) ([]block, error) {
	return o.indexAt(sc, id, loc, rangeget.Demand)
}

func (o *objectCache) indexAt(sc *host.Scope, id ID, loc Location, p rangeget.Priority) (blocks []block, err error) {
	err = o.patiently(sc, func() error {
		index := o.pinIndex(loc, p, readcache.Unlimited)
		defer index.Release(true)
		blocks, err = await(sc, index, id, loc)
		return err
	})
	return blocks, err
}

// await waits for a load that another stream may have started, and reports corruption with this stream's offsets.
func await[K comparable, V any](sc *host.Scope, entry *readcache.Entry[K, V], id ID, loc Location) (v V, err error) {
	if err := entry.Wait(sc); err != nil {
		return v, fmt.Errorf("%w: read object %s: %w", ErrStore, loc.Key, err)
	}
	v, err = entry.Result()
	if d := (*DamageError)(nil); errors.As(err, &d) && d.ID == 0 {
		err = withID(loc.damage(d.Position, d.Why, d.Err), id)
	}
	return v, err
}

// getTries is how often a part of an object is read before what it gave is believed: an answer may be cut short, be
// another range's, or have a flipped bit, now and then.
//
// What is damaged at rest costs them all, and their pauses: about a second.
const (
	getTries = 6
	getPause = 10 * time.Millisecond // before the second, and three times as long before each further one
)

// patiently calls get again when what it got is damaged.
func (o *objectCache) patiently(sc *host.Scope, get func() error) error {
	retry := backoff.Exponential{Min: getPause, Factor: 3}
	for try := 1; ; try++ {
		err := get()
		if try == getTries || !errors.Is(err, ErrDamaged) {
			o.reportDamage(err)
			return err
		}
		probe.Hit(probe.StreamGetAgain)
		if e := retry.Wait(sc, o.h); e != nil {
			return e
		}
	}
}

// readBlocks loads blocks of one object concurrently and shows visit the verified entries of each in order, until it
// returns false. The caller accounts for their memory.
func (o *objectCache) readBlocks(sc *host.Scope, loc Location, blocks []block, visit func(blockEntries) bool) error {
	entries, consumed := o.demand(loc, blocks), 0
	defer func() {
		for i, entry := range entries {
			entry.Release(i < consumed)
		}
	}()
	for i, b := range blocks {
		body, err := o.awaitBlock(sc, loc, b, entries[i])
		if err != nil || !visit(body) {
			return err
		}
		consumed++
	}
	return nil
}

// demand pins blocks of one object and starts to load the missing ones.
func (o *objectCache) demand(loc Location, blocks []block) []*cachedBlock {
	batch := blockBatch{o: o, loc: loc, priority: rangeget.Demand}
	entries := make([]*cachedBlock, len(blocks))
	for i, b := range blocks {
		entries[i] = batch.pin(b, readcache.Unlimited)
	}
	batch.flush()
	return entries
}

// awaitBlock waits for b's entry. It loads b on its own if entry is nil, and again while it is corrupt.
func (o *objectCache) awaitBlock(
	sc *host.Scope, loc Location, b block, entry *cachedBlock,
) (body blockEntries, err error) {
	err = o.patiently(sc, func() error {
		if entry == nil {
			entry = o.demand(loc, []block{b})[0]
			defer entry.Release(false)
		}
		buffer, err := await(sc, entry, b.stream, loc)
		body, entry = keepEntries(buffer), nil
		return err
	})
	return body, err
}

// blockAt returns the index of the first block at or after a position.
func blockAt(index []block, position int64) int {
	return sort.Search(len(index), func(i int) bool { return index[i].position >= position })
}

// damage is a DamageError about the object at l, for all of l's offsets.
func (l Location) damage(position int64, why string, err error) *DamageError {
	return &DamageError{Key: l.Key, Position: position, Epoch: l.Epoch, From: l.Start, To: l.End, Why: why, Err: err}
}

// dataFrom returns id's data blocks in the object at loc that hold offset from or what follows it there.
func dataFrom(blocks []block, id ID, loc Location, from int64) []block {
	i, _ := slices.BinarySearchFunc(blocks, from, func(b block, from int64) int {
		c := cmp.Or(cmp.Compare(b.stream, id), cmp.Compare(b.epoch, loc.Epoch))
		if c < 0 || c == 0 && b.kind.holdsRecords() && b.end <= from {
			return -1
		}
		return 1
	})
	j := i
	for j < len(blocks) && blocks[j].stream == id && blocks[j].epoch == loc.Epoch &&
		blocks[j].kind.holdsRecords() && blocks[j].start < loc.End {
		j++
	}
	return blocks[i:j]
}

// dataToEnd returns id's data blocks in the object at loc from an offset on, which must reach loc's end.
func (o *objectCache) dataToEnd(sc *host.Scope, id ID, loc Location, from int64) ([]block, error) {
	index, err := o.index(sc, id, loc)
	if err != nil || from >= loc.End {
		return nil, withID(err, id)
	}
	blocks := dataFrom(index, id, loc, from)
	if len(blocks) == 0 || blocks[len(blocks)-1].end < loc.End {
		return nil, o.lacks(id, loc, lacksOffsets)
	}
	return blocks, nil
}

// readCheckpoint reads the checkpoint of id at loc.Start.
func (e *Engine) readCheckpoint(sc *host.Scope, id ID, loc Location, p rangeget.Priority) ([]byte, error) {
	loc, err := e.resolve(sc, id, loc, loc.Start)
	if err != nil {
		return nil, err
	}
	return e.objects.checkpoint(sc, id, loc, p)
}

// checkpointSpan is the aligned part of an object whose checkpoints are loaded together: partitions that were
// uploaded together are mostly opened together.
const checkpointSpan = 1 << 20

// checkpoint reads the checkpoint of id at loc.Start from a data object.
func (o *objectCache) checkpoint(sc *host.Scope, id ID, loc Location, p rangeget.Priority) ([]byte, error) {
	index, err := o.indexAt(sc, id, loc, p)
	if err != nil {
		return nil, err
	}
	i := sort.Search(len(index), func(i int) bool { return index[i].stream >= id })
	for ; i < len(index) && index[i].stream == id; i++ {
		if b := index[i]; b.epoch == loc.Epoch && b.kind == blockCheckpoint && b.end == loc.Start {
			entry := o.pinCheckpoint(loc, index, b, p)
			body, err := o.awaitBlock(sc, loc, b, entry)
			if entry.Release(false); err != nil {
				return nil, err
			}
			_, state := body.next()
			return slices.Clone(state), nil
		}
	}
	return nil, o.lacks(id, loc, "it lacks the checkpoint that metadata lists at that offset")
}

// pinCheckpoint pins the checkpoint block want. If that takes a GET, it brings the others of its span along.
func (o *objectCache) pinCheckpoint(loc Location, index []block, want block, p rangeget.Priority) *cachedBlock {
	batch := blockBatch{o: o, loc: loc, priority: p}
	entry := batch.pin(want, readcache.Unlimited)
	own := batch.missing
	if batch.missing = nil; len(own) == 0 {
		return entry
	}
	from := want.position / checkpointSpan * checkpointSpan
	for _, b := range index[blockAt(index, from):blockAt(index, from+checkpointSpan)] {
		if b == want {
			batch.add(own[0])
		} else if b.kind == blockCheckpoint && b.size <= mergeGap {
			if other := batch.pin(b, o.readAheadLimit()); other != nil {
				other.Release(false)
			}
		}
	}
	batch.flush()
	return entry
}

// withID names the stream in a DamageError that was made without knowing it.
func withID(err error, id ID) error {
	var d *DamageError
	if errors.As(err, &d) && d.ID == 0 {
		d.ID = id
	}
	return err
}
