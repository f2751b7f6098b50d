package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// CloudConfig says how a provider of volumes behaves. Probabilities are of one call.
type CloudConfig struct {
	Attach, Detach time.Duration // the longest that one takes
	Fails          float64       // a call fails and has no effect
	Late           float64       // a call times out, and takes effect later than that
	Lost           float64       // a call takes effect and times out all the same
	// Lingers is of a detach from a machine that runs: others may have the volume at once, and what the old machine
	// writes reaches it for a while, as when a provider has accepted to detach by force. Until that is over no detach is
	// confirmed.
	Lingers float64
}

// Cloud gives each of the world's shared volumes to one machine at a time, as providers of block volumes do: attached
// elsewhere it refuses, and I/O of the machine that it was detached from fails from then on.
type Cloud struct {
	w      *World
	cfg    CloudConfig
	rand   *rand.Rand
	has    map[string]*Machine // by name; nil: nobody
	apart  map[apart]error
	gone   map[string]bool     // volumes that were deleted: their names never come back
	old    map[string]*Machine // by volume: who still writes to it, although others may have it
	zones  map[*Machine]string
	made   map[string]string // by volume: the zone of the machine that created it
	counts CloudCounts

	// OnUnconfirmed, if set, is called when a machine gets a volume that is still written by another.
	OnUnconfirmed func(m, old *Machine, volume string)
	// OnDetach, if set, is called when a volume was taken from a machine, which may run or not. What the machine had not
	// synced is lost or durable by then, as after a power loss.
	OnDetach func(m *Machine, volume string)
}

// CloudCounts is how often what happened.
type CloudCounts struct{ Attached, Stolen, Refused, Failed, Late, Lost, Deleted int }

// ErrAttached is returned for the attach of a volume that another machine has.
var ErrAttached = errors.New("sim: the volume is attached to another machine")

// ErrNoVolume is returned for the attach of a volume that is not there.
var ErrNoVolume = errors.New("sim: there is no such volume")

// ErrZone is returned for the attach of a volume to a machine that cannot reach it.
var ErrZone = errors.New("sim: the volume is in another zone")

// Cloud returns a new provider. A world has one at most: it takes all shared volumes to be its own, and machines open
// none from then on that it has not attached to them.
func (w *World) Cloud(cfg CloudConfig) *Cloud {
	w.cloud = &Cloud{w: w, cfg: cfg, rand: newRand(w.cfg.Seed, "cloud"), has: map[string]*Machine{},
		apart: map[apart]error{}, gone: map[string]bool{}, old: map[string]*Machine{},
		zones: map[*Machine]string{}, made: map[string]string{}}
	return w.cloud
}

// Calm ends what goes wrong with calls; they take their time as before.
func (c *Cloud) Calm() { c.cfg.Fails, c.cfg.Late, c.cfg.Lost, c.cfg.Lingers = 0, 0, 0, 0 }

// Terminate takes from a machine that is down all the volumes that it has, as when another one comes in its place.
func (c *Cloud) Terminate(m *Machine) {
	for _, name := range c.w.SharedNames() {
		if c.has[name] == m || c.old[name] == m {
			c.cut(m, name)
		}
		for _, by := range []map[string]*Machine{c.has, c.old} {
			if by[name] == m {
				delete(by, name)
			}
		}
	}
}

// apart is a machine and a volume of different zones.
type apart struct {
	m      *Machine
	volume string
}

// KeepApart lets a machine attach a volume never again: they are in different zones.
func (c *Cloud) KeepApart(m *Machine, volume string) { c.apart[apart{m, volume}] = ErrZone }

// KeepWaiting lets a machine attach a volume never again, and says each time that it only needs time.
func (c *Cloud) KeepWaiting(m *Machine, volume string) { c.apart[apart{m, volume}] = host.ErrTimeout }

// SetZone puts a machine in a zone. Only machines of that zone can attach or detach the volumes that it creates.
func (c *Cloud) SetZone(m *Machine, zone string) { c.zones[m] = zone }

// Zone returns the zone of a volume, "" if it has none.
func (c *Cloud) Zone(volume string) string { return c.made[volume] }

// checkZone fails for a volume that is out of a machine's reach.
func (c *Cloud) checkZone(m *Machine, volume string) error {
	if zone := c.made[volume]; zone != "" && zone != c.zones[m] {
		return ErrZone
	}
	return nil
}

// Counts returns what has happened so far.
func (c *Cloud) Counts() CloudCounts { return c.counts }

// Holder returns the machine that has a volume, nil if none does.
func (c *Cloud) Holder(name string) *Machine { return c.has[name] }

// On returns the provider as the programs of a machine see it.
func (c *Cloud) On(h host.Host) host.Volumes {
	sh, ok := h.(*simHost)
	if !ok || sh.inc.w != c.w {
		panic("sim: Cloud.On wants a host of the same world")
	}
	return &cloudView{c, sh.inc}
}

type cloudView struct {
	c   *Cloud
	inc *incarnation
}

// request is one call: it takes its time, and effect happens once, never, or when the caller has given up.
func (v *cloudView) request(sc *host.Scope, longest time.Duration, effect func() error) error {
	c, h := v.c, v.inc.host
	if err := h.Sleep(sc, time.Duration(c.rand.Int64N(int64(longest)+1))); err != nil {
		return err
	}
	if StormLeft(c.w) == 0 {
		return effect()
	}
	switch draw := c.rand.Float64(); {
	case draw < c.cfg.Fails:
		c.counts.Failed++
		return fmt.Errorf("sim: the provider is unavailable: %w", host.ErrTimeout)
	case draw < c.cfg.Fails+c.cfg.Late:
		c.counts.Late++
		c.w.After(host.Time(1+c.rand.Int64N(int64(4*longest)+1)), func() { _ = effect() })
		return fmt.Errorf("sim: no answer: %w", host.ErrTimeout)
	}
	err := effect()
	if err == nil && c.rand.Float64() < c.cfg.Lost {
		c.counts.Lost++
		return fmt.Errorf("sim: the response was lost: %w", host.ErrTimeout)
	}
	return err
}

// Create implements host.Volumes.
func (v *cloudView) Create(sc *host.Scope, of host.VolumeUse, _ int64) error {
	return v.request(sc, v.c.cfg.Attach, func() error {
		if !v.c.gone[of.Name] { // the request is older than the deletion, and was carried out before that
			v.c.w.Shared(of.Name)
			v.c.made[of.Name] = cmp.Or(v.c.made[of.Name], v.c.zones[v.inc.m])
		}
		return nil
	})
}

// Attach implements host.Volumes.
func (v *cloudView) Attach(sc *host.Scope, of host.VolumeUse) error {
	c, m := v.c, v.inc.m
	return v.request(sc, c.cfg.Attach, func() error {
		never := cmp.Or(c.apart[apart{m, of.Name}], c.checkZone(m, of.Name))
		switch has := c.has[of.Name]; {
		case never != nil:
			c.counts.Refused++
			return fmt.Errorf("attach %s to %s: %w", of.Name, m.name, never)
		case c.w.shared[of.Name] == nil:
			c.counts.Refused++
			return fmt.Errorf("attach %s to %s: %w", of.Name, m.name, ErrNoVolume)
		case has == m:
			return nil
		case has != nil:
			c.counts.Refused++
			return fmt.Errorf("attach %s to %s: %w (%s): %w", of.Name, m.name, ErrAttached, has.name, host.ErrTimeout)
		}
		if old := c.old[of.Name]; old == m {
			delete(c.old, of.Name) // it has it again
		} else if old != nil && c.OnUnconfirmed != nil {
			c.OnUnconfirmed(m, old, of.Name)
		}
		c.has[of.Name] = m
		c.counts.Attached++
		m.Attach(of.Name, c.w.Shared(of.Name))
		return nil
	})
}

// Detach implements host.Volumes.
func (v *cloudView) Detach(sc *host.Scope, of host.VolumeUse) error {
	c := v.c
	return v.request(sc, c.cfg.Detach, func() error {
		if err := c.checkZone(v.inc.m, of.Name); err != nil {
			return fmt.Errorf("detach %s: %w", of.Name, err)
		}
		if m := c.has[of.Name]; m != nil && m != v.inc.m && m.Alive() && c.old[of.Name] == nil &&
			c.cfg.Lingers > 0 && StormLeft(c.w) > 0 && c.rand.Float64() < c.cfg.Lingers {
			c.linger(of.Name)
		}
		if old := c.old[of.Name]; old != nil {
			return fmt.Errorf("sim: %s may still write to %s: %w", old.name, of.Name, host.ErrTimeout)
		}
		c.detach(of.Name)
		return nil
	})
}

// linger lets others have a volume, and takes it from its machine later.
func (c *Cloud) linger(name string) {
	m := c.has[name]
	c.has[name], c.old[name] = nil, m
	c.w.After(host.Time(1+c.rand.Int64N(int64(4*c.cfg.Detach)+1)), func() {
		if c.old[name] == m { // nobody has deleted it, nor given it back
			delete(c.old, name)
			c.cut(m, name)
		}
	})
}

func (c *Cloud) detach(name string) {
	for _, m := range []*Machine{c.has[name], c.old[name]} {
		if m != nil {
			c.cut(m, name)
		}
	}
	delete(c.has, name)
	delete(c.old, name)
}

// cut ends all that a machine does with a volume.
func (c *Cloud) cut(m *Machine, name string) {
	m.Detach(name)
	if m.Alive() {
		c.counts.Stolen++
	}
	if c.OnDetach != nil {
		c.OnDetach(m, name)
	}
}

// Delete implements host.Volumes.
func (v *cloudView) Delete(sc *host.Scope, of host.VolumeUse) (found bool, err error) {
	err = v.request(sc, v.c.cfg.Detach, func() error {
		c := v.c
		_, found = c.w.shared[of.Name]
		if found {
			c.counts.Deleted++
			c.detach(of.Name)
			delete(c.w.shared, of.Name)
			c.gone[of.Name] = true
		}
		return nil
	})
	return found, err
}
