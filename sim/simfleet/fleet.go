package simfleet

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Config describes the provider. The zero value boots instances at once and never fails.
type Config struct {
	Boot   time.Duration // from a launch until Hooks.Boot
	Jitter time.Duration // the most that is added to Boot at random
	Grace  time.Duration // from Terminate until power-off
	Call   time.Duration // the longest that a provider call takes
	// Silent makes an instance that is powered off while its software runs stop responding, as a real one does.
	// Otherwise its connections are reset.
	Silent bool
	Faults Faults
	Zones  []string // each has a pool for each market; without any, the two pools have no zone
}

// Faults are probabilities per call, or per launch for NoBoot.
type Faults struct {
	Fails  float64 // the call fails and has no effect
	Late   float64 // the call times out and takes effect later, within four times Config.Call
	Lost   float64 // the call takes effect but times out
	Stale  float64 // Describe repeats its previous response
	NoBoot float64 // the instance is listed and billed but never boots
}

// Hooks connect instances to what runs on them. Each is optional, must not block, and runs outside any task.
type Hooks struct {
	// Boot starts the instance's software, with Instance.Machine.Boot.
	Boot func(i *Instance)
	// Shutdown tells a booted instance that it is powered off after grace: SIGTERM from Terminate, or a spot
	// interruption notice if Instance.Reclaimed. It is called at most once per instance.
	Shutdown func(i *Instance, grace time.Duration)
	// PowerOff reports that the instance is gone. Its machine is down and must not boot again.
	PowerOff func(i *Instance)
	// Terminate reports a Terminate call that takes effect. Unlike the others it may run in the caller's task.
	Terminate func(i *Instance)
}

// Instance is one launched machine. Its fields are read-only.
type Instance struct {
	ID      string // also the machine's name, and so its network address
	Zone    string
	Market  fleet.Market
	Machine *sim.Machine

	Launched host.Time // world time; billing starts here
	Ended    host.Time // world time of the power-off, if Gone

	Booted      bool
	Terminating bool // by a Terminate call
	Reclaimed   bool // by Reclaim
	Gone        bool
}

func (i *Instance) pool() fleet.Key { return fleet.Key{Zone: i.Zone, Market: i.Market} }

// Billed returns the instance's billed lifetime up to the world time now.
func (i *Instance) Billed(now host.Time) time.Duration {
	if i.Gone {
		now = min(now, i.Ended)
	}
	return max(0, now.Sub(i.Launched))
}

// Counts is how often each event happened.
type Counts struct {
	Launched, Terminated, Reclaimed int
	Refused                         int // launches that a pool could not make
	Failed, Late, Lost, Stale       int // calls
}

// Fleet is a simulated provider.
type Fleet struct {
	w     *sim.World
	cfg   Config
	hooks Hooks
	rand  *rand.Rand

	all, running []*Instance
	keys         []fleet.Key
	desired      map[fleet.Key]int
	zoneRefusals map[string]string
	refusal      string // why the spot pools refuse launches, or ""
	unavailable  bool
	described    []fleet.Pool // the last response of Describe, which a stale one repeats
	counts       Counts
}

// New returns a provider with empty pools. A world has at most one.
func New(w *sim.World, cfg Config, hooks Hooks) *Fleet {
	return &Fleet{
		w: w, cfg: cfg, hooks: hooks, rand: w.Rand("fleet"),
		keys: fleet.Keys(cfg.Zones), desired: map[fleet.Key]int{}, zoneRefusals: map[string]string{},
	}
}

// Instances returns every instance ever launched, oldest first. The slice belongs to the fleet.
func (f *Fleet) Instances() []*Instance { return f.all }

// Running returns the instances that are not gone, oldest first.
func (f *Fleet) Running() []*Instance { return slices.Clone(f.running) }

// Desired returns the sum of the desired sizes of a market's pools.
func (f *Fleet) Desired(market fleet.Market) (n int) {
	for _, key := range f.keysOf(market) {
		n += f.desired[key]
	}
	return n
}

// SetDesired sets a market's desired size at once, as an operator might. It evens out the pools.
func (f *Fleet) SetDesired(market fleet.Market, desired int) {
	for f.Desired(market) < desired {
		f.desired[slices.MinFunc(f.keysOf(market), f.bySize)]++
	}
	for f.Desired(market) > desired {
		f.desired[slices.MaxFunc(f.keysOf(market), f.bySize)]--
	}
	f.launch()
}

// Prelaunch adds instances to a market's smallest pools. They boot at once, as if they had been launched earlier.
func (f *Fleet) Prelaunch(market fleet.Market, n int) {
	for range n {
		key := slices.MinFunc(f.keysOf(market), f.bySize)
		f.desired[key]++
		f.launchOne(key, true)
	}
}

func (f *Fleet) keysOf(market fleet.Market) []fleet.Key {
	return slices.DeleteFunc(slices.Clone(f.keys), func(key fleet.Key) bool { return key.Market != market })
}

func (f *Fleet) bySize(a, b fleet.Key) int { return f.desired[a] - f.desired[b] }

// Counts returns what has happened so far.
func (f *Fleet) Counts() Counts { return f.counts }

// Billed returns the instance time of one market so far.
func (f *Fleet) Billed(market fleet.Market) (total time.Duration) {
	for _, i := range f.all {
		if i.Market == market {
			total += i.Billed(f.w.Now())
		}
	}
	return total
}

// RefuseSpot makes the spot pools refuse launches for the given reason. An empty reason ends the refusal.
func (f *Fleet) RefuseSpot(reason string) {
	f.refusal = reason
	f.launch()
}

// RefuseZone is RefuseSpot for both pools of one zone.
func (f *Fleet) RefuseZone(zone, reason string) {
	f.zoneRefusals[zone] = reason
	f.launch()
}

// LoseZone powers off a zone's instances, and refuses launches there until RefuseZone or Calm ends that.
func (f *Fleet) LoseZone(zone string) {
	f.RefuseZone(zone, "the zone is unavailable")
	for _, i := range f.running {
		if i.Zone == zone {
			f.PowerOff(i)
		}
	}
}

// refused returns why a pool launches nothing, or "".
func (f *Fleet) refused(key fleet.Key) string {
	if key.Market == fleet.Spot {
		return cmp.Or(f.zoneRefusals[key.Zone], f.refusal)
	}
	return f.zoneRefusals[key.Zone]
}

// SetUnavailable begins or ends an outage in which every call fails. The pools still replace lost instances.
func (f *Fleet) SetUnavailable(unavailable bool) { f.unavailable = unavailable }

// Calm ends all faults, the outage and the refusals. Calls and boots take as long as before.
func (f *Fleet) Calm() {
	f.cfg.Faults, f.unavailable = Faults{}, false
	clear(f.zoneRefusals)
	f.RefuseSpot("")
}

// Reclaim takes a spot instance away after the notice period, or at once and unannounced if that is 0. The instance
// counts towards its pool until then, and the pool replaces it afterwards. Reclaim reports false, and does nothing,
// for an instance that is on-demand or already shutting down.
func (f *Fleet) Reclaim(i *Instance, notice time.Duration) bool {
	if i.Market != fleet.Spot || i.Gone || i.Terminating || i.Reclaimed {
		return false
	}
	i.Reclaimed = true
	f.counts.Reclaimed++
	f.shutDown(i, notice)
	return true
}

// PowerOff ends an instance now, as when its software has shut down before the grace period is over.
func (f *Fleet) PowerOff(i *Instance) { f.w.After(0, func() { f.powerOff(i) }) }

func (f *Fleet) powerOff(i *Instance) {
	if i.Gone {
		return
	}
	i.Gone, i.Ended = true, f.w.Now()
	f.running = slices.DeleteFunc(f.running, func(x *Instance) bool { return x == i })
	if f.cfg.Silent && i.Machine.Alive() {
		for _, m := range f.w.Machines() {
			f.w.Partition([]string{i.ID}, []string{m.Name()})
		}
	}
	i.Machine.KillWith(sim.LoseUnsynced)
	if f.hooks.PowerOff != nil {
		f.hooks.PowerOff(i)
	}
	f.launch()
}

func (f *Fleet) shutDown(i *Instance, grace time.Duration) {
	if i.Booted && grace > 0 && f.hooks.Shutdown != nil {
		f.w.After(0, func() {
			if !i.Gone {
				f.hooks.Shutdown(i, grace)
			}
		})
	}
	f.w.After(host.Time(grace), func() { f.powerOff(i) })
}

// shortfall returns how many instances a pool lacks.
func (f *Fleet) shortfall(key fleet.Key) int {
	n := f.desired[key]
	for _, i := range f.running {
		if i.pool() == key && !i.Terminating {
			n--
		}
	}
	return max(0, n)
}

// launch brings all pools up to their desired size.
func (f *Fleet) launch() {
	for _, key := range f.keys {
		if f.refused(key) != "" {
			f.counts.Refused += f.shortfall(key)
			continue
		}
		for range f.shortfall(key) {
			f.launchOne(key, false)
		}
	}
}

func (f *Fleet) launchOne(key fleet.Key, atOnce bool) {
	f.counts.Launched++
	id := "i-" + strconv.Itoa(f.counts.Launched)
	i := &Instance{ID: id, Zone: key.Zone, Market: key.Market, Machine: f.w.Machine(id), Launched: f.w.Now()}
	f.all, f.running = append(f.all, i), append(f.running, i)
	if f.chance(f.cfg.Faults.NoBoot) {
		return
	}
	var boot time.Duration
	if !atOnce {
		boot = f.cfg.Boot + f.upTo(f.cfg.Jitter)
	}
	f.w.After(host.Time(boot), func() {
		if i.Gone || i.Terminating || i.Reclaimed {
			return
		}
		i.Booted = true
		if f.hooks.Boot != nil {
			f.hooks.Boot(i)
		}
	})
}

func (f *Fleet) chance(p float64) bool { return p > 0 && f.rand.Float64() < p }

func (f *Fleet) upTo(d time.Duration) time.Duration {
	return time.Duration(f.rand.Int64N(int64(d) + 1))
}
