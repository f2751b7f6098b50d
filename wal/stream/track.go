package stream

import (
	"sort"

	"github.com/weirmq/weir/internal/host"
)

// track is a Reader's position in one stream, and what the Reader has prepared ahead of that position. Three offsets
// divide the stream:
//
//	[pos, next)      pieces: entries that are loaded or loading
//	[next, located)  hops: the objects that hold these offsets are known, but no load has started
//
// The consumer's task moves pos, and the Reader's tasks move the other two. A seek outside [pos, next] discards
// everything ahead. The Reader's mutex guards all fields.
type track struct {
	id                 ID
	pos, next, located int64
	pieces             []piece
	hops               []hop

	atEnd   bool   // the last lookup found no object to read at located; each request looks again
	stopped bool   // read-ahead failed at located; a direct read takes over there
	cancel  func() // ends the track's direct read or manifest lookup; nil if none is running
	outcome *directOutcome

	round        uint64    // of the last request for it
	seen         host.Time // of the last request for it
	waitingSince host.Time // since when requests have found nothing; 0 if the consumer is not waiting
	wanted       bool      // a request found nothing, and no direct read has started since
	limit        int64     // of that request
	maxBytes     int       // of that request

	manifestEnd int64 // end of the manifest that the last lookup found; 0 if it found none
	compacted   int64 // the stream's compacted offset, as it was before the pieces and hops were looked up
}

// piece is consecutive entries in the encoding of a block: a pinned block, or the result of a direct read.
type piece struct {
	end  int64
	cost int64 // bytes of the read-ahead window, or of Config.ColdBytes for a direct read

	block *cachedBlock // nil for a direct read, which sets the fields below

	data     []byte
	large    *largeLoad // in place of data; the piece is one of its readers
	loadedAt host.Time
}

// directOutcome is the result of a direct read that returned no entries.
type directOutcome struct{ err error }

// hop is a location that a track will read.
type hop struct {
	Location
	object *upcomingObject
	behind bool // counted in object.behind
}

// upcomingObject is an object that some of a Reader's tracks will read.
type upcomingObject struct {
	hops   int          // the hops that refer to it
	behind int          // tracks that have other objects to read first
	index  *cachedIndex // nil until requested

	lowest, highest ID // of the streams that have had a hop to it
}

// wanted returns the part of the object's index in which a track can have blocks. Without that cut, a reader of one of
// many small topics would walk over the blocks of all the others.
func (o *upcomingObject) wanted(index []block) []block {
	first := sort.Search(len(index), func(i int) bool { return index[i].stream >= o.lowest })
	end := sort.Search(len(index), func(i int) bool { return index[i].stream > o.highest })
	return index[first:end]
}

// body returns the piece's entries; none while they load or if that failed.
func (p *piece) body() blockEntries {
	if p.large != nil {
		return p.large.entries
	}
	if p.block == nil || !p.block.Done() {
		return blockEntries{bytes: p.data}
	}
	buffer, _ := p.block.Result()
	return entriesOf(buffer)
}

// lend keeps a loaded piece's bytes valid until rd is released, and returns how much memory they take. This is needed
// because a response is written after the Reader has advanced past its blocks, when the cache may evict them.
func (p *piece) lend(rd *Read) int64 {
	if p.large != nil {
		rd.large = p.large.share()
		return 0
	}
	if p.block == nil {
		return int64(len(p.data))
	}
	buffer, _ := p.block.Result()
	rd.holdBlock(buffer)
	return int64(cap(buffer.Bytes))
}

// ready reports whether a request would get a result.
func (t *track) ready() bool {
	return t.outcome != nil || len(t.pieces) > 0 && t.pieces[0].body().bytes != nil
}

// failed reports whether the next block could not be loaded.
func (t *track) failed() bool {
	return len(t.pieces) > 0 && t.pieces[0].block != nil && t.pieces[0].block.Done() && t.pieces[0].body().bytes == nil
}

// busy reports whether what the track needs next is there or on its way.
func (t *track) busy() bool {
	if len(t.pieces) > 0 || t.outcome != nil {
		return true
	}
	if len(t.hops) == 0 {
		return t.cancel != nil
	}
	index := t.hops[0].object.index
	return index != nil && !index.Done()
}

// finished reports whether the consumer has read all that the objects hold of the stream, and waits for no more.
func (t *track) finished() bool {
	return t.atEnd && len(t.hops) == 0 && !t.busy() && t.waitingSince == 0
}

// fill adds the loaded entries from c.pos on and returns the size of the pieces that they lie in.
func (t *track) fill(c *cursor) (held int64) {
	for i := range t.pieces {
		p := &t.pieces[i]
		n, full := c.addBlockBelow(p.body(), p.end)
		if n > 0 {
			held += p.lend(c.rd)
		}
		if full || c.pos < p.end || p.large != nil {
			break
		}
	}
	return held
}
