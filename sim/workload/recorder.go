package workload

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/story"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// recorder fills the recording for the page of a run. A run without Options.Record has a nil one, which keeps nothing.
type recorder struct {
	c    *Crowd
	w    *sim.World
	kept recording.Seed

	putters   map[string]string // by key: the machine that last began a PUT, which takes effect outside its task
	windows   []int             // of kept.Faults: those that healing ends
	cuts      []int             // … and the links that stay cut until somebody mends them
	lastTimer time.Duration
	// hasDoneIO says that the metadata can have changed since the last look at it. No command is applied without I/O.
	hasDoneIO bool
	isOver    bool
}

// newRecorder adds the recorder's hooks to those of cfg.
func newRecorder(c *Crowd, cfg *sim.Config, replay bool) *recorder {
	r := &recorder{c: c, putters: map[string]string{}}
	r.kept.IsReplay = replay
	r.kept.NodeName = func(host string) string { return cmp.Or(host, nodeMachine) }
	r.kept.Replies = map[recording.Request]recording.Reply{}
	r.kept.Places = map[recording.Place]check.Value{}
	next := cfg.Hooks
	cfg.OnEvent = chainHooks(r.event, next.OnEvent)
	cfg.OnCall = chainHooks(r.call, next.OnCall)
	cfg.OnFault = chainHooks(r.fault, next.OnFault)
	cfg.OnDisturbance = chainHooks(r.disturbance, next.OnDisturbance)
	cfg.OnDelete = chainHooks(r.deleted, next.OnDelete)
	cfg.OnPut = func(key string, b []byte) {
		r.put(key, b)
		next.OnPut(key, b)
	}
	cfg.OnSynced = func(v *sim.Volume, path string, off int64, b []byte) {
		r.synced(path, b)
		if next.OnSynced != nil {
			next.OnSynced(v, path, off, b)
		}
	}
	return r
}

// chainHooks returns a hook that calls first, and then next unless that is nil.
func chainHooks[T any](first, next func(T)) func(T) {
	if next == nil {
		return first
	}
	return func(x T) {
		first(x)
		next(x)
	}
}

func (r *recorder) now() time.Duration { return r.w.Now().Sub(0) }

// isOn is false during a restore drill, which moves the clients to a world with another clock.
func (r *recorder) isOn() bool { return r != nil && r.c.w == r.w }

// begin must be called once the topology has set its own hook for acknowledgements.
func (r *recorder) begin() {
	if r != nil {
		r.w = r.c.w
		r.c.acked = chainHooks(r.acked, r.c.acked)
	}
}

func (r *recorder) event(e sim.Event) {
	if r.isOver { // the machines end with their world, and that is no death
		return
	}
	switch e.Kind {
	case sim.KindBoot, sim.KindKill:
		if r.runsWeir(e.Machine) {
			r.kept.NoteLife(e.At.Sub(0), e.Machine, e.Kind == sim.KindBoot)
		}
	case sim.KindDisk, sim.KindNet, sim.KindStore:
		r.hasDoneIO = true
	case sim.KindTimer:
		// A timer fires between tasks, when no lock is held. What it finds was applied before the clock advanced.
		r.observeMetadata()
		r.cuts = slices.DeleteFunc(r.cuts, r.endIfMended)
		r.lastTimer = e.At.Sub(0)
	}
}

func (r *recorder) observeMetadata() {
	if r.hasDoneIO && r.c.metadata != nil {
		r.c.metadata(func(s *metadata.State) { r.kept.Observe(r.lastTimer, s) })
	}
	r.hasDoneIO = false
}

func (r *recorder) runsWeir(machine string) bool {
	_, hasBooted := r.c.boots[machine]
	return hasBooted || machine == nodeMachine
}

func (r *recorder) fault(s fault.Step) {
	if !r.isOn() {
		return
	}
	if s.Kind.Info().Window {
		r.windows = append(r.windows, len(r.kept.Faults))
	}
	r.addFault(s)
}

func (r *recorder) disturbance(s fault.Step) {
	if from, to, _ := strings.Cut(s.Target, ">"); s.Kind == fault.CutOneWay && r.w.Blocked(from, to) {
		r.cuts = append(r.cuts, len(r.kept.Faults))
	}
	r.addFault(s)
}

func (r *recorder) addFault(s fault.Step) {
	r.kept.Faults = append(r.kept.Faults, recording.Fault{At: r.now(), Step: s, Node: r.c.runningMachine()})
}

func (r *recorder) endIfMended(cut int) bool {
	f := &r.kept.Faults[cut]
	if from, to, _ := strings.Cut(f.Step.Target, ">"); r.w.Blocked(from, to) {
		return false
	}
	f.Until = r.lastTimer
	return true
}

// healed notes that the faults which last for a time have ended.
func (r *recorder) healed() {
	if r == nil {
		return
	}
	for _, i := range r.windows {
		r.kept.Faults[i].Until = r.now()
	}
}

func (r *recorder) call(call sim.Call) {
	if call.Op == sim.OpStorePut {
		r.putters[call.Target] = call.Machine
	}
}

func (r *recorder) put(key string, b []byte) {
	if !strings.HasPrefix(key, RelayPrefix) { // a relay object carries a connection, and stores nothing
		isWAL := strings.HasPrefix(key, "wal/") || zonalstores.Owns(key)
		r.write(recording.Write{Node: r.putters[key], Key: key, IsWAL: isWAL}, b)
	}
}

func (r *recorder) synced(path string, b []byte) {
	if strings.Contains(path, "ring-") {
		r.write(recording.Write{Node: r.c.runningMachine(), IsWAL: true}, b)
	} else if r.c.settings.Node.FileStore {
		r.write(recording.Write{Node: r.c.runningMachine(), Key: path}, b)
	}
}

func (r *recorder) write(w recording.Write, b []byte) {
	w.At = r.now()
	w.Values = slices.Collect(tokens(b))
	if len(w.Values) > 0 {
		r.kept.Writes = append(r.kept.Writes, w)
	}
}

func (r *recorder) deleted(key string) {
	r.kept.Deletes = append(r.kept.Deletes, recording.Delete{At: r.now(), Key: key})
}

func (r *recorder) acked(op *check.Op) {
	r.kept.Acks = append(r.kept.Acks, recording.Ack{
		At: r.now(), Node: machineOf(r.c.answerer), Values: slices.Clone(op.Values),
		Place: recording.Place{Partition: op.Partition, Offset: op.Offset},
	})
}

// found notes a record that an audit has found in storage.
func (r *recorder) found(p check.Partition, record check.Record) {
	if r.isOn() {
		r.kept.Places[recording.Place{Partition: p, Offset: record.Offset}] = record.Value
	}
}

// ended notes an operation that enters the history, and the connection that its client has used last.
func (r *recorder) ended(op *check.Op, conn *line) {
	if !r.isOn() {
		return
	}
	reply := recording.Reply{At: r.now()}
	if conn != nil {
		reply.Node = machineOf(conn.broker())
	}
	r.kept.Replies[recording.RequestOf(op)] = reply
}

// finish returns the recording of a run that has come to res.
func (r *recorder) finish(res *Result) *recording.Seed {
	r.isOver = true
	var panicked *sim.PanicError
	if !errors.As(res.Err, &panicked) { // a task that has panicked may still hold the metadata's lock
		r.observeMetadata()
	}
	subject := story.SubjectOfRun(res.Verdict, res.Err)
	for _, e := range slices.Concat(res.Transcript, story.FromHistory(res.History)) {
		r.kept.Notes = append(r.kept.Notes, recording.Note{
			At: e.At.Sub(0), Source: e.Source, Text: e.Text, Records: e.Values(), IsInvolved: subject.Concerns(&e),
		})
	}
	kept := r.kept
	return &kept
}
