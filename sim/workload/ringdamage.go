package workload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// RingDamage spoils one frame of the WAL while the node is down: one with records that were acknowledged and are in no
// object, and behind which another frame says that it was durable. Whoever starts again and does not say so has lost
// them in silence.
type RingDamage struct {
	At   time.Duration `json:"at_ns"` // of the kill, or later, since the world began; of a recorded plan: of the kill
	Pick uint64        `json:"pick"`  // which frame, and how
	// Tail makes it a tail loss instead, which also applies to an object WAL.
	Tail bool `json:"tail,omitempty"`
}

// ringEvery is how often it is looked for a frame to spoil.
const ringEvery = 50 * time.Millisecond

// What is written over a frame.
const (
	spoilBit   = iota // one bit of it is another
	spoilHead         // its first block is blank
	spoilAll          // all of it is blank
	spoilBody         // all but its first block is blank: of a frame of one block, what lies behind its header
	spoilStray        // its first block holds the block before it
	spoils
)

// The layout of a ring, docs/internals/format/wal.md.
const (
	ringBlock   = 4096
	ringMagic   = "WEIRWALS"
	frameHeader = 128
	frameLength = 56 // offset of a frame's length in its header
)

// ringDue tells whether it is time for the next of the ring's damage.
func (r *run) ringDue(tail bool) bool {
	list, n := r.settings.Ring, r.crash.spoilt
	return n < len(list) && list[n].Tail == tail && r.w.Now() >= host.Time(list[n].At) && r.ripe() && !r.calm && !r.over
}

// ringCrash tells whether the node is to be killed now, within a commit: there is something in the ring to spoil.
func (c *crashes) ringCrash() bool {
	now := c.r.w.Now()
	if c.r.replay || now < c.ringNext || !c.r.ringDue(false) {
		return false
	}
	c.ringNext = now.Add(ringEvery)
	return len(c.r.owedFrames()) > 0
}

// damageRing carries out what is due of the ring's damage, at a kill. With nothing to spoil it waits for the next one.
func (r *run) damageRing() {
	if !r.ringDue(false) {
		return
	}
	pick, v := r.settings.Ring[r.crash.spoilt].Pick, r.m.Volume(walVolume)
	for _, path := range v.Files() {
		if ring, ok := v.LendDurable(path); !ok || !bytes.HasPrefix(ring, []byte(ringMagic)) {
			continue
		}
		if how, ok := spoilOne(pick, v, path, r.settings.Node.WALCapacity, r.owedFrames()); ok {
			r.rings = append(r.rings, RingDamage{At: r.w.Now().Sub(0), Pick: pick})
			r.crash.spoilt++
			r.noteDamagedWAL()
			r.walSpoilt(how)
		}
		return
	}
}

// walSpoilt notes such damage to a WAL.
func (c *Crowd) walSpoilt(how string) {
	c.extent.wal = true
	c.spoilt(how)
}

// spoilt notes damage beyond the promise.
func (c *Crowd) spoilt(how string) {
	c.damaged = true
	c.damages++
	c.said = append(c.said, "damage: "+how)
}

func (r *run) owedFrames() []uint64 {
	return r.audits.owedFrames(r.audits.look, func(fsck.Place) bool { return true })
}

// owedFrames returns the positions of the frames that may be spoilt, rising, in WALs that are wanted.
func (l *Ledger) owedFrames(look func(fsck.Options) *fsck.Report, want func(fsck.Place) bool) []uint64 {
	frames, last := l.ackedFrames(look, want)
	return slices.DeleteFunc(frames, func(at uint64) bool { return at == last })
}

// ackedFrames returns the rising positions of the frames with acknowledged records that are pending upload, and the
// position of the last frame with any records.
func (l *Ledger) ackedFrames(
	look func(fsck.Options) *fsck.Report, want func(fsck.Place) bool,
) (frames []uint64, last uint64) {
	type found struct {
		partition int32
		base, end int64
		at        uint64
	}
	var list []found
	report := look(fsck.Options{Cache: &l.cache, Batch: func(b fsck.Batch) {
		if b.Place.Key != "" || !want(b.Place) {
			return
		}
		last = max(last, b.Place.At)
		if b.Topic == topicName {
			list = append(list, found{b.Partition, b.Base, b.Base + int64(b.Count), b.Place.At})
		}
	}})
	for _, f := range list {
		s := report.Stream(topicName, f.partition)
		if s != nil && f.base >= s.Committed && l.wasAcknowledged(f.partition, f.base, f.end) {
			frames = append(frames, f.at)
		}
	}
	slices.Sort(frames)
	return slices.Compact(frames), last
}

// wasAcknowledged tells whether a client knows of records at these offsets.
func (l *Ledger) wasAcknowledged(partition int32, base, end int64) bool {
	return slices.ContainsFunc(l.acked, func(b ackedBatch) bool {
		return b.partition == check.Partition{Topic: topicName, Index: partition} && b.offset < end &&
			b.offset+int64(len(b.values)) > base
	})
}

// spoilOne writes over one of the frames of the ring in a file, and tells what it did; false if there is none, or it is
// not there in one piece.
func spoilOne(pick uint64, v *sim.Volume, path string, capacity int64, frames []uint64) (string, bool) {
	ring, ok := v.LendDurable(path)
	if !ok || len(frames) == 0 {
		return "", false
	}
	rng := rand.New(rand.NewPCG(pick, 0))
	pos := frames[rng.IntN(len(frames))]
	at := (int64(len(ring))-capacity)/2 + int64(pos%uint64(capacity))
	n := int64(binary.LittleEndian.Uint32(ring[at+frameLength:]))
	if at+n > int64(len(ring))-(int64(len(ring))-capacity)/2 {
		return "", false // it goes on at the ring's beginning
	}
	frame := slices.Clone(ring[at : at+n])
	how := rng.IntN(spoils)
	switch how {
	case spoilBit:
		frame[rng.Int64N(n/ringBlock*ringBlock)] ^= 1 << rng.IntN(8)
	case spoilHead:
		clear(frame[:ringBlock])
	case spoilAll:
		clear(frame)
	case spoilBody:
		from := int64(ringBlock)
		if n == ringBlock {
			from = frameHeader
		}
		clear(frame[from:])
	case spoilStray:
		copy(frame[:ringBlock], ring[at-ringBlock:at])
	}
	v.Overwrite(path, at, frame)
	return fmt.Sprintf("frame of %d bytes at position %d of %s corrupted (%d)", n, pos, path, how), true
}
