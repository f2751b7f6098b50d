package workload

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// Aim is a fault that waits for a task to enter a protocol window. It also fires in a replay.
type Aim struct {
	Window string        `json:"window"`
	At     time.Duration `json:"at_ns"` // not before, since the clients began
	Fault  AimedFault    `json:"fault"`
	For    time.Duration `json:"for_ns,omitempty"`
}

// AimedFault is what happens inside a window.
type AimedFault string

// The aimed faults. They are stored in plans.
const (
	AimCrash       AimedFault = "crash" // the machine loses power
	AimPause       AimedFault = "pause" // the machine stops, in a cluster often past its lease
	AimStall       AimedFault = "stall" // only the task stops, and the rest of the process runs on
	AimStoreOutage AimedFault = "store" // the object store stops responding
	AimLag         AimedFault = "lag"   // the machine hears nothing from the controllers, so its metadata lags
)

// AimedFaults lists the aimed faults.
func AimedFaults() []AimedFault {
	return []AimedFault{AimCrash, AimPause, AimStall, AimStoreOutage, AimLag}
}

// AimHit is an aimed fault that fired.
type AimHit struct {
	At      host.Time
	Machine string
	Aim     Aim
}

// WindowCounts says how often tasks entered a window, and how often each fault hit them there.
type WindowCounts struct {
	Entered int                `json:"entered"`
	Hits    map[AimedFault]int `json:"hits,omitempty"`
}

// TotalHits returns how often any fault hit the window.
func (c WindowCounts) TotalHits() (total int) {
	for _, kind := range AimedFaults() {
		total += c.Hits[kind]
	}
	return total
}

// Windows holds the counts by window.
type Windows map[string]WindowCounts

// Merge adds the counts of other.
func (w Windows) Merge(other Windows) {
	for _, name := range slices.Sorted(maps.Keys(other)) {
		sum, counts := w[name], other[name]
		sum.Entered += counts.Entered
		for _, kind := range slices.Sorted(maps.Keys(counts.Hits)) {
			sum.hit(kind, counts.Hits[kind])
		}
		w[name] = sum
	}
}

func (c *WindowCounts) hit(kind AimedFault, n int) {
	if c.Hits == nil {
		c.Hits = map[AimedFault]int{}
	}
	c.Hits[kind] += n
}

// windowGroup is windows that the same runs can reach.
type windowGroup struct {
	windows     []window.ID
	reachable   func(*Settings) bool
	aims        int  // the most in a run that is no focused seed; half as many on average
	onlyCluster bool // no standalone server enters them
}

func withRole(roles ...Role) func(*Settings) bool {
	return func(s *Settings) bool { return s.Has(roles...) }
}

func withFeature(features ...*feature) func(*Settings) bool {
	return func(s *Settings) bool {
		return slices.ContainsFunc(features, func(f *feature) bool { return withRole(f.roles...)(s) })
	}
}

// windowGroups gives the most aims to the windows that the fewest runs reach.
func windowGroups() []windowGroup {
	always := func(*Settings) bool { return true }
	kafka := []windowGroup{
		{windows: []window.ID{window.GroupDecided, window.GroupDurable}, reachable: always, aims: 1},
		{windows: []window.ID{window.GroupDecided, window.GroupDurable, window.GroupRevoking, window.GroupRevoking},
			reachable: withFeature(consumerGroupFeature()), aims: 4},
		{windows: []window.ID{window.TxnDecided, window.TxnDurable, window.TxnEnrolled, window.TxnMarkersDue,
			window.TxnMarkerWritten}, reachable: withRole(RoleTransactor), aims: 6},
		{windows: []window.ID{window.ShareDecided, window.ShareDurable, window.ShareAcquired, window.ShareStored},
			reachable: withFeature(shareFeature()), aims: 3},
		{windows: []window.ID{window.TrimDecided, window.TrimDecided, window.TrimCommitted, window.SettingsRead},
			reachable: withRole(RoleTrimmer), aims: 4},
		{windows: []window.ID{window.CompactionPlanned, window.CompactionStored, window.CompactionCommitted},
			reachable: withFeature(keyedFeature()), aims: 3},
		{windows: []window.ID{window.EntitiesRead}, reachable: withFeature(tenantFeature()), aims: 1},
		{windows: []window.ID{window.MergePlanned, window.MergeStored, window.GarbageChosen, window.GarbageDeleted,
			window.SnapshotStored, window.ProducerIDsGranted, window.TopicEmptied}, reachable: always, aims: 3},
		{windows: []window.ID{window.MoveSealed}, aims: 1, onlyCluster: true, reachable: always},
		{windows: []window.ID{window.ScaleConfirmed}, aims: 2, onlyCluster: true,
			reachable: func(s *Settings) bool { return s.Cluster.Fleet != nil }},
	}
	return slices.Concat(kafka, messagingWindows())
}

// WindowNames lists, in order, the windows that ordinary seeds of a standalone server or of clusters aim at.
func WindowNames(cluster bool) (names []string) {
	for _, g := range windowGroups() {
		for _, id := range g.windows {
			if cluster || !g.onlyCluster {
				names = append(names, string(id))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// DrawAims aims faults at the windows that the run's clients can reach, in focused seeds and three other runs of four.
// It follows the draws of clients.
func (s *Settings) DrawAims(rng *rand.Rand) {
	if s.SmallWorld != nil {
		s.aimAtFeatures(rng)
		return
	}
	if rng.IntN(4) == 0 || s.corruptsOnlyCopy() {
		return
	}
	for _, g := range windowGroups() {
		if g.aims == 0 || g.onlyCluster && s.Cluster == nil || !g.reachable(s) {
			continue
		}
		for range rng.IntN(g.aims + 1) {
			s.Aims = append(s.Aims, s.drawAim(rng, g.windows))
		}
	}
	if s.Cluster == nil && withRole(RoleTrimmer)(s) {
		s.stallTrims(rng)
	}
}

func (s *Settings) drawAim(rng *rand.Rand, windows []window.ID) Aim {
	aim := Aim{Window: string(pick(rng, windows...)), At: time.Duration(rng.Int64N(int64(s.Duration) * 3 / 4)),
		Fault: pick(rng, AimCrash, AimCrash, AimStall, AimStall, AimPause, AimStoreOutage)}
	if aim.Window == string(window.ProducerIDsGranted) {
		aim.At = 0 // it is entered once in each process
	}
	if aim.Window == string(window.GroupRevoking) {
		aim.Fault = AimCrash // no task of the broker is inside it
	}
	if aim.Window == string(window.TrimDecided) && rng.IntN(2) == 0 {
		aim.Fault = AimStall // the limits can change meanwhile
	}
	if aim.Fault != AimCrash {
		aim.For = between(rng, 400*time.Millisecond, 5*time.Second)
	}
	return aim
}

// stallTrims adds stalls that are long enough for the trimmer to change the limits during them.
func (s *Settings) stallTrims(rng *rand.Rand) {
	for range 2 {
		at := time.Duration(rng.Int64N(int64(s.Duration) / 2))
		s.Aims = append(s.Aims, Aim{Window: string(window.TrimDecided), At: at, Fault: AimStall, For: 3 * time.Second})
	}
}

func (a Aim) validate() error {
	if !slices.Contains(AllWindowNames(), a.Window) {
		return fmt.Errorf("aims: unknown window %q; expected one of %v", a.Window, AllWindowNames())
	}
	if !slices.Contains(AimedFaults(), a.Fault) || a.Fault != AimCrash && a.For <= 0 {
		return fmt.Errorf("aims: the fault in %s must be one of %v, with a positive for_ns unless it is a crash",
			a.Window, AimedFaults())
	}
	return nil
}

// aimer carries out the aims of a run and counts the windows.
type aimer struct {
	c       *Crowd
	replay  bool
	healed  bool
	pending []Aim // none unless the clients are at work
	counts  Windows
	hits    []AimHit
	slowed  map[window.ID]time.Duration // every task that enters one of these takes that long there
}

// enter is sim.Config.OnWindow.
func (a *aimer) enter(m *sim.Machine, name string) (stall time.Duration) {
	counts := a.counts[name]
	counts.Entered++
	due := slices.IndexFunc(a.pending, func(aim Aim) bool {
		return aim.Window == name && a.c.w.Now() >= a.c.began.Add(aim.At)
	})
	if due < 0 || a.c.isCalm() {
		a.counts[name] = counts
		return a.slowed[window.ID(name)]
	}
	aim := a.pending[due]
	aim.For = min(aim.For, sim.StormLeft(a.c.w))
	a.pending = slices.Delete(a.pending, due, due+1)
	counts.hit(aim.Fault, 1)
	a.counts[name] = counts
	a.hits = append(a.hits, AimHit{a.c.w.Now(), m.Name(), aim})
	return a.fire(m, aim)
}

func (a *aimer) fire(m *sim.Machine, aim Aim) (stall time.Duration) {
	step := fault.Step{At: a.c.w.Now() + 1, Nth: 1, For: aim.For, Target: m.Name(), Kind: fault.Pause}
	switch aim.Fault {
	case AimCrash:
		a.c.count(fault.Crash)
		m.Kill()
		return 0
	case AimStall:
		a.c.faultLog.Add(faultlog.Fault{Kind: faultlog.Pause, Name: "stall in " + aim.Window, Machine: m.Name(),
			From: a.c.w.Now(), Until: a.c.w.Now().Add(aim.For)})
		return aim.For
	case AimStoreOutage:
		step.Target, step.Kind = storeSide, fault.StoreOutage
	}
	steps := fault.Plan{step}
	if aim.Fault == AimLag {
		steps = a.c.settings.Cluster.LagSteps(m.Name(), step.At, aim.For)
	}
	if !a.replay || a.healed { // a recorded plan has the steps, but healing discards those that are still to come
		for _, step := range steps {
			a.c.w.Inject(step)
		}
	}
	return 2 * time.Nanosecond // the task is still inside the window when the step begins
}

// stalledIn reports whether a task is stalled inside a window now.
func (a *aimer) stalledIn(id window.ID) bool {
	return slices.ContainsFunc(a.hits, func(hit AimHit) bool {
		return hit.Aim.Window == string(id) && hit.Aim.Fault == AimStall && a.c.w.Now() < hit.At.Add(hit.Aim.For)
	})
}

// enterWindow aims at the broker that last responded to a client, in a window that only the client knows of.
func (a *actor) enterWindow(id window.ID) {
	name, _, _ := strings.Cut(a.wire.line.broker(), ":")
	if m := a.c.w.Machine(name); m.Alive() && a.c.aimer.counts != nil {
		a.c.aimer.enter(m, string(id))
	}
}
