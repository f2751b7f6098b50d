package workload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// A tail loss kills the process just after an acknowledgement and removes the end of its WAL, from the newest
// acknowledged batch on. Nothing in the WAL shows the loss, and recovery must report it all the same (rule 56).

// The hint files, docs/internals/format/wal.md.
const (
	hintSuffix     = ".durable"
	objectHintFile = "objectwal.durable"
	hintDurable    = 48
	hintCRC        = 76
)

// drawTailLoss replaces the damage of some runs that have any, and reports whether the run is to use an object WAL.
func (s *Settings) drawTailLoss(rng *rand.Rand) (objectWAL bool) {
	if s.Beyond == nil || rng.IntN(3) > 0 {
		return false
	}
	at := time.Duration(rng.Int64N(int64(s.Duration) / 2))
	s.Beyond, s.Ring = nil, []RingDamage{{At: at, Pick: rng.Uint64(), Tail: true}}
	s.Node.UploadAge = between(rng, time.Second, 4*time.Second)
	s.Node.UploadBytes = s.Node.WALCapacity / 4
	return rng.IntN(2) == 0
}

// planTailLoss is called at each acknowledgement.
func (r *run) planTailLoss() {
	now := r.w.Now()
	if !r.ringDue(true) || r.node == nil || r.supervisor.Ending || now < r.crash.ringNext || r.hintDisturbed() {
		return
	}
	r.crash.ringNext = now.Add(ringEvery)
	killed, id := r.node, r.node.Broker().Log().Identity().WAL
	from, ok := r.audits.NewestOwed(r.audits.look, id)
	if !ok {
		return
	}
	r.w.After(0, func() {
		if r.node != killed {
			return
		}
		pick := r.settings.Ring[r.crash.spoilt].Pick
		r.rings = append(r.rings, RingDamage{At: now.Sub(0), Pick: pick, Tail: true})
		r.crash.spoilt++
		r.noteDamagedWAL()
		if !r.settings.Node.ObjectWAL {
			r.KillAndLoseRingTail(r.m, r.m.Volume(walVolume), "ring-"+id.String(), from, pick)
			return
		}
		writeBack(r.m.Volume(nodeVolume), objectHintFile)
		r.m.KillWith(sim.KeepUnsynced)
		r.LoseObjectTail(id, from)
	})
}

// hintDisturbed reports whether a fault since the start may have kept the node from writing its hint.
func (r *run) hintDisturbed() bool {
	volume := walVolume
	kinds := []fault.Kind{fault.WriteError, fault.SyncError, fault.DirError, fault.NoSpace}
	if r.settings.Node.ObjectWAL { // which does not wait for a slow disk
		volume, kinds = nodeVolume, append(kinds, fault.DiskSlow, fault.DiskStall)
	}
	return slices.ContainsFunc(r.faults, func(s fault.Step) bool {
		return s.At >= r.supervisor.BootedAt && s.Target == nodeMachine+":"+volume && slices.Contains(kinds, s.Kind)
	})
}

// NewestOwed returns the position in a WAL of the newest acknowledged batch that is pending upload.
func (l *Ledger) NewestOwed(look func(fsck.Options) *fsck.Report, id uuid.UUID) (uint64, bool) {
	frames, _ := l.ackedFrames(look, func(p fsck.Place) bool { return p.WAL == id })
	if len(frames) == 0 {
		return 0, false
	}
	return frames[len(frames)-1], true
}

// KillAndLoseRingTail kills a ring's writer. It then zeroes the first or last block of the frame at a position, and the
// header of every later frame.
func (c *Crowd) KillAndLoseRingTail(m *sim.Machine, v *sim.Volume, path string, from, pick uint64) {
	writeBack(v, path+hintSuffix)
	m.KillWith(sim.KeepUnsynced)
	file, _ := v.Current(path)
	capacity, le := uint64(c.settings.Node.WALCapacity), binary.LittleEndian
	offset := func(pos uint64) int64 { return int64((uint64(len(file))-capacity)/2 + pos%capacity) }
	for pos := from; ; {
		header := file[offset(pos):]
		if !bytes.HasPrefix(header, []byte(frameMagic)) || le.Uint64(header[framePosition:]) != pos {
			break
		}
		block, next := pos, pos+uint64(le.Uint32(header[frameLength:]))
		if pos == from && pick%2 == 0 {
			block = next - ringBlock
		}
		v.Overwrite(path, offset(block), make([]byte, ringBlock))
		pos = max(next, pos+ringBlock)
	}
	c.walSpoilt(fmt.Sprintf("the end of %s was zeroed from position %d", path, from))
}

// LoseObjectTail deletes the objects of a WAL from a position on. If the first one came back, recovery would have no
// evidence of the others.
func (c *Crowd) LoseObjectTail(id uuid.UUID, from uint64) {
	for _, key := range c.w.Objects() {
		of, sequence, ok := objectwal.ParseKey(key)
		if ok && of == id && uint64(objectwal.Position(sequence)) >= from {
			sim.EraseObject(c.w, key)
		}
	}
	c.zonal.LoseTail(id, wal.Position(from))
	c.walSpoilt(fmt.Sprintf("the objects of WAL %s were deleted from position %d", id, from))
}

// writeBack makes a file durable, as the kernel may at any time, so that later power losses keep the hint.
func writeBack(v *sim.Volume, path string) {
	b, ok := v.Current(path)
	if ok {
		v.Overwrite(path, 0, b)
	}
}
