package cluster

import (
	"encoding/binary"
	"strings"
	"uuid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// The fence word, docs/internals/format/wal.md.
const (
	fenceMagic      = "WEIRFENC"
	fenceUUID       = 16
	fenceGeneration = 32
	fenceBytes      = 64
)

// holders know who holds each WAL, from what was written into its fence word and by whom, and how each record first
// became durable. They are told by the simulated disks, not by the brokers.
type holders struct {
	r     *run
	file  string // the one whose bytes become durable now
	late  bool   // … although metadata has taken it from its broker
	made  map[check.Value]made
	rings map[string]*ring  // by the names of their files
	takes int               // WALs taken over by another broker than their own
	wrote map[string]string // by the name of a ring: the machine that made it
	// cutOff has the rings whose machine has lost their volume and has not written to them since.
	cutOff map[string]bool
}

// ring is one WAL with its takeovers.
type ring struct {
	generation int64
	word       int64            // the generation in its fence word; 0 = that was removed, and may be made again
	taken      host.Time        // another broker's fence word became durable, and its own none since; 0 = never
	words      map[string]bool  // machines whose fence word became durable
	read       map[string]int64 // by machine: the generation that was durable when it read the fence word last
}

// made says how a record became durable: which process synced it into which WAL.
type made struct {
	file  string
	m     *sim.Machine
	life  int   // the machine's incarnation
	epoch int64 // of its broker, which may register again within one incarnation
	late  bool  // the WAL was not its broker's any more, as metadata has it
}

func (h *holders) init(r *run) {
	h.r, h.made, h.rings, h.wrote = r, map[check.Value]made{}, map[string]*ring{}, map[string]string{}
	h.cutOff = map[string]bool{}
	r.crowd.OnDurable(func(v check.Value) {
		// What a recoverer's own sync makes durable is in what it reads (rule 18).
		if m := r.w.Running(); m != nil && m.Name() == h.wrote[h.file] {
			h.made[v] = made{h.file, m, m.Incarnation(), h.r.on(m).servedEpoch(), h.late}
		}
	})
}

// servedEpoch is the epoch of the broker that serves on the node, or 0.
func (n *node) servedEpoch() int64 {
	if n == nil || n.up == nil || n.up.Broker() == nil {
		return 0
	}
	return n.up.Broker().Epoch()
}

// syncs is told of bytes of a ring that are durable now.
func (h *holders) syncs(v *sim.Volume, path string, b []byte) {
	h.file, h.late = path, false
	// Clocks that run badly no lease promises to survive. A node that starts syncs what it finds (rule 18), and may be the
	// only one to know yet that the WAL is its own again.
	if n := h.r.on(h.r.w.Running()); n != nil && n.up != nil {
		h.late = h.r.takenAway(path) && !n.leaseDrifted()
	}
	h.r.crowd.Synced(v.Name()+"/"+path, b)
	h.file = ""
}

// word is told that a fence word became durable. A WAL's own broker may take it over too: when it starts again.
func (h *holders) word(b []byte) {
	if len(b) < fenceBytes || !strings.HasPrefix(string(b), fenceMagic) {
		return
	}
	name := walFile(uuid.UUID(b[fenceUUID : fenceUUID+16]))
	g := int64(binary.LittleEndian.Uint64(b[fenceGeneration:]))
	w := h.rings[name]
	if w == nil {
		w = &ring{words: map[string]bool{}, read: map[string]int64{}}
		h.rings[name] = w
	}
	by := h.r.w.Running().Name()
	if g < w.read[by] {
		h.r.crowd.Fail("online:FenceWord", "%s writes generation %d into the fence word of %s, and had read %d there", by, g,
			name, w.read[by])
		return
	}
	w.words[by], w.word = true, g
	if g <= w.generation {
		return
	}
	w.generation = g
	switch {
	case by == h.wrote[name]: // its recoverer died, and its own broker goes on with proof (rule 8)
		w.taken = 0
	case w.taken == 0 && h.r.foreign(b[fenceUUID:fenceUUID+16], g):
		w.taken = max(1, h.r.w.Now())
		h.takes++
	}
}

// acked is told that a client heard that its batch is in the log: it must be durable, and in a WAL that nobody else had
// taken over by then.
func (h *holders) acked(op *check.Op) {
	for _, v := range op.Values {
		at := h.r.crowd.DurableAt(v)
		if at == 0 {
			h.r.crowd.Fail("online:AckedDurable", "%s of %s at offset %d was acknowledged but is not durable", v,
				op.Partition, op.Offset)
			return
		}
		by := h.made[v]
		n := h.r.on(by.m)
		if n == nil || n.kafka() != h.r.crowd.Answerer() || by.life != by.m.Incarnation() ||
			by.epoch != 0 && by.epoch != n.servedEpoch() {
			continue // whoever answers found it in the WAL of another
		}
		if w := h.rings[by.file]; w != nil && w.taken > 0 && at > w.taken {
			h.r.crowd.Fail("online:AckedFenced", "%s of %s at offset %d was acknowledged: durable in %s at %v, which another "+
				"broker had taken over at %v with generation %d", v, op.Partition, op.Offset, by.file, at.Sub(0),
				w.taken.Sub(0), w.generation)
			return
		}
		if by.late {
			h.r.crowd.Fail("online:LeaseNested", "%s of %s at offset %d was acknowledged by %s: durable in %s at %v, when its "+
				"epoch was fenced already", v, op.Partition, op.Offset, n.Name, by.file, at.Sub(0))
			return
		}
	}
}

// ringOf is the name of the file that an I/O call is about, if it is on a disk.
func ringOf(c sim.Call) string { return c.Target[strings.LastIndexAny(c.Target, ":/")+1:] }

// called is told of an I/O call. A ring is written where it was made and nowhere else: who recovers it for another
// writes the fence word beside it alone (PROTOCOL rule 8), and does not read the ring before that is durable (rule 7).
func (h *holders) called(c sim.Call) {
	name := ringOf(c)
	if ring, word := strings.CutSuffix(name, ".fence"); word {
		switch w := h.rings[ring]; {
		case w != nil && c.Op == sim.OpRead:
			w.read[c.Machine] = w.word
		case w != nil && c.Op == sim.OpRemove: // with a released WAL
			w.word = 0
			clear(w.read) // a recoverer with stale metadata may create a new file, which guards no ring
		}
		return
	}
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".index"), ".durable") // which are the maker's as the ring is
	if !strings.HasPrefix(name, "ring-") {
		return
	}
	maker, w := h.wrote[name], h.rings[name]
	switch {
	case c.Machine == maker && c.Op == sim.OpWrite:
		delete(h.cutOff, name)
	case c.Machine == maker:
	case c.Op == sim.OpWrite && maker == "":
		h.wrote[name] = c.Machine
	case c.Op == sim.OpWrite:
		h.r.crowd.Fail("online:NoForeignWrite", "%s writes %s at %d, which %s made", c.Machine, name, c.Off, maker)
	case c.Op == sim.OpRead && maker != "" && (w == nil || !w.words[c.Machine]):
		h.r.crowd.Fail("online:FenceWord", "%s reads %s of %s before its fence word is durable", c.Machine, name, maker)
	}
}
