package workload

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/journal"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// The work of a diskless server.
const (
	WorkEmptyStarts = "diskless starts from an empty directory"
	WorkTakeovers   = "diskless servers fenced by a second one"
)

const (
	oracleJournal = "online:Journal"
	rivalMachine  = "rival"
	// rivalLife bounds the life of a second server, its start included. It is killed sooner once it has served.
	rivalLife = 6 * time.Second
	// rivalCommands makes a second server prune the segment in which it took over.
	rivalCommands = 24
)

// DisklessSettings make the standalone server keep its metadata in the bucket.
type DisklessSettings struct {
	// FromStart is the first start with the flag. Earlier ones keep the metadata in the data directory.
	FromStart int `json:"from_start,omitempty"`
	// RivalsAt is when a second server starts on the same bucket. The first is paused meanwhile at every other one.
	RivalsAt []time.Duration `json:"rivals_at_ns,omitempty"`
}

// drawDiskless makes a quarter of the servers diskless, unless the run corrupts the only copy of some data.
func (s *Settings) drawDiskless(seed uint64) {
	rng := stream(seed, "diskless", 0)
	if s.Beyond != nil || rng.IntN(4) > 0 {
		return
	}
	s.Node.ObjectWAL, s.Node.FileStore, s.Ring, s.Crash.Usurps = true, false, nil, nil
	s.DrawHungPuts(seed)
	s.Diskless = &DisklessSettings{FromStart: pick(rng, 0, 0, 0, 1, 2)}
	for range rng.IntN(3) {
		s.Diskless.RivalsAt = append(s.Diskless.RivalsAt, time.Duration(rng.Int64N(int64(s.Duration))))
	}
	// With an empty or outdated directory these are no mistakes: it creates a cluster, or takes over as a rival does.
	s.Mistakes = MistakeSettings{RestoreAt: s.Mistakes.RestoreAt}
}

// diskless loses the server's directory and starts second servers beside it.
type diskless struct {
	r *run
	// rivalEnd is when the last second server ends. It, or a late PUT of it, may fence any server that started earlier.
	rivalEnd host.Time
	commands int        // that it has proposed
	fenced   *node.Node // the last server whose journal a second one took over …
	fencedAt uint64     // … when it ended at this index
}

// isDiskless reports whether the server now starts with the flag.
func (r *run) isDiskless() bool {
	set := r.settings.Diskless
	return set != nil && r.settings.Node.ObjectWAL && r.restarts >= set.FromStart
}

// inBucket reports whether the bucket alone must hold everything.
func (d *diskless) inBucket() bool {
	_, exists := d.r.w.Object(journal.Prefix + "head")
	return exists
}

// rivalled reports whether a second server may have fenced the running one.
func (d *diskless) rivalled() bool { return d.rivalEnd > d.r.supervisor.BootedAt }

// loseDirectory empties the disks of the dead server, at three restarts in four.
func (d *diskless) loseDirectory() {
	if !d.inBucket() || d.r.w.Rand(fmt.Sprintf("directory-%d", d.r.restarts)).IntN(4) == 0 {
		return
	}
	for _, name := range dataVolumes {
		d.r.m.Wipe(name)
	}
	d.r.exercised.Add(WorkEmptyStarts, 1)
}

// checkApplied requires that the server has applied no entry that the journal lacks.
func (d *diskless) checkApplied(n *node.Node, report *fsck.Report) {
	if n == nil || !d.inBucket() || !report.OK() {
		return
	}
	n.Metadata().Read(func(s *metadata.State) {
		if index, _ := s.Index(); index > report.Index {
			d.r.fail(oracleJournal, "the server applied entry %d, but the journal ends at %d", index, report.Index)
		}
	})
}

// checkFenced requires that a server which has ended applied nothing after its journal was taken over.
func (d *diskless) checkFenced(n *node.Node) {
	n.Metadata().Read(func(s *metadata.State) {
		if index, _ := s.Index(); n == d.fenced && index > d.fencedAt {
			d.r.fail(oracleJournal, "the server applied entry %d, but a second one took over after %d", index, d.fencedAt)
		}
	})
}

// rivalStore calls tookOver before the first record that is longer than that of a takeover.
type rivalStore struct {
	objectstore.Store
	tookOver func()
}

const takeoverBytes = 40 // docs/internals/format/journal.md

func (s *rivalStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.tookOver != nil && strings.Contains(key, "/records/") && body.Size() > takeoverBytes {
		s.tookOver()
		s.tookOver = nil
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

func (d *diskless) schedule() {
	if d.r.settings.Diskless == nil {
		return
	}
	for i, at := range d.r.settings.Diskless.RivalsAt {
		d.r.w.After(host.Time(at), func() {
			if !d.r.calm && d.startRival() && i%2 == 0 {
				d.r.m.Pause(rivalLife)
			}
		})
	}
}

// takeOver lets a second server fence the first twice while the store is healthy. The key of the first one's next
// record is then taken, or already pruned. The caller kills the server afterwards.
func (d *diskless) takeOver() error {
	r := d.r
	if !d.inBucket() {
		return nil
	}
	if err := d.proposeAfterTakeover(0); err != nil {
		return err
	}
	r.m.KillWith(sim.KeepUnsynced)
	r.restarts++
	r.Boot()
	serves := func() bool { return r.node != nil && r.w.Now() > d.rivalEnd }
	if err := d.runUntil(r.w.Now()+settleTime, serves); err != nil {
		return err
	}
	return d.proposeAfterTakeover(rivalCommands)
}

// proposeAfterTakeover makes the first server propose a command once a second one has proposed so many.
func (d *diskless) proposeAfterTakeover(commands int) error {
	r, first := d.r, d.r.node
	if !d.startRival() {
		return nil
	}
	defer d.endRival()
	resumed := r.w.Now()
	if commands > 0 { // or the first would notice the takeover before its key is pruned
		r.m.Pause(rivalLife / 2)
		resumed = resumed.Add(rivalLife / 2)
	}
	due := func() bool { return d.fenced == first && d.commands >= commands && r.w.Now() >= resumed }
	if err := d.runUntil(d.rivalEnd, due); err != nil {
		return err
	}
	if r.node == first && d.fenced == first {
		r.m.Host().Go(nil, "operator", func(sc *host.Scope) {
			if proposeNothing(sc, first) == nil {
				r.fail(oracleJournal, "the server committed a command after a second one had taken over")
			}
		})
	}
	return r.w.RunUntil(r.w.Now().Add(time.Second))
}

// runUntil runs the world until done or the deadline. That needs a timer, because both servers may have exited.
func (d *diskless) runUntil(deadline host.Time, done func() bool) error {
	w := d.r.w
	w.After(deadline-w.Now(), func() {})
	return w.Run(func() bool { return done() || w.Now() >= deadline })
}

// proposeNothing commits a command that has no effect.
func proposeNothing(sc *host.Scope, n *node.Node) error {
	_, err := n.Metadata().Propose(sc, metadata.NewCommand(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelMinimum)}))
	return err
}

// startRival runs a second server for a moment, if the first runs. Once the second serves, the first must acknowledge
// nothing new.
func (d *diskless) startRival() bool {
	r, m := d.r, d.r.w.Machine(rivalMachine)
	first := r.node
	if first == nil || !d.inBucket() || r.w.Now() <= d.rivalEnd {
		return false
	}
	d.rivalEnd, d.commands = r.w.Now().Add(rivalLife), 0
	r.w.After(host.Time(rivalLife), d.endRival)
	r.faultLog.Begin(faultlog.Fenced, "takeover by a second server", nodeMachine, r.w.Now())
	NoteBoot(&r.Crowd, m)
	m.Boot(func(h host.Host, sc *host.Scope) {
		cfg := r.WithStores(h, r.configAt(h, rivalMachine+":9092"))
		cfg.Store = &rivalStore{cfg.Store, func() {
			d.fenced, d.fencedAt = first, r.audits.look(fsck.Options{Quick: true}).Index
			r.exercised.Add(WorkTakeovers, 1)
		}}
		n, err := node.Start(sc, h, cfg)
		if err == nil && r.node == first && r.usurped == 0 {
			r.usurped = r.w.Now()
		}
		for ; err == nil && d.commands < rivalCommands; d.commands++ {
			err = proposeNothing(sc, n)
		}
		if h.Sleep(sc, time.Second) == nil {
			d.endRival()
		}
	})
	return true
}

func (d *diskless) endRival() {
	if d.rivalEnd > 0 {
		d.r.w.Machine(rivalMachine).KillWith(sim.KeepUnsynced)
	}
}
