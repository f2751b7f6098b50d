package zonalstores

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const (
	// silence is how long a request to a store that is down waits, if its caller has no earlier deadline.
	silence = 5 * time.Second
	// slowMax is the longest that a slow store delays a request.
	slowMax = 400 * time.Millisecond
)

// process is one run of a node.
type process struct {
	z           *Stores
	h           host.Host
	machine     *sim.Machine
	incarnation int
	started     host.Time
	startedOwn  host.Time            // on its own clock
	recoveries  map[string]blindness // by the directory of a WAL's keys
}

// runs reports whether the process is alive. p may be nil.
func (p *process) runs() bool {
	return p != nil && p.machine.Alive() && p.machine.Incarnation() == p.incarnation
}

// Configure returns cfg with the zonal stores. The task that starts the node calls it.
func (z *Stores) Configure(h host.Host, cfg node.Config) node.Config {
	if z == nil {
		return cfg
	}
	m := z.w.Running()
	p := &process{
		z: z, h: h, machine: m, incarnation: m.Incarnation(), started: z.w.Now(), startedOwn: h.Now(),
		recoveries: map[string]blindness{},
	}
	cfg.Zonal = p.config
	cfg.Store = bucketView{cfg.Store, p}
	if cfg.WALStore != nil {
		cfg.WALStore = bucketView{cfg.WALStore, p}
	}
	return cfg
}

func (p *process) config() node.ZonalConfig {
	z := p.z
	cfg := node.ZonalConfig{Limits: z.set.limits()}
	world := z.w.StoreWith(p.h, sim.StoreProfile{Latency: z.set.Latency, Spared: z.set.Spared})
	for _, s := range z.configured(p.started) {
		objects, _ := objectstore.WithPrefix(world, s.prefix()) // the prefix is valid
		cfg.Stores = append(cfg.Stores, node.ZonalStore{Zone: Zone(s.zone), Store: &view{objects, p, s}})
	}
	return cfg
}

// bucketView is the bucket without the keys of the zonal stores.
type bucketView struct {
	objectstore.Store
	p *process
}

func (v bucketView) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	v.p.sends(key, body.Size(), 1)
	v.p.checkList(key, body.Size() == tombstoneBytes)
	return v.Store.PutIfAbsent(sc, key, body)
}

func (v bucketView) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	page, err := v.Store.List(sc, q)
	page.Objects = slices.DeleteFunc(page.Objects, func(info objectstore.Info) bool { return Owns(info.Key) })
	return page, err
}

// view is a zonal store as one process reaches it.
type view struct {
	objects objectstore.Store
	p       *process
	store   *store
}

// reach delays a request for a key, or fails it.
func (v *view) reach(sc *host.Scope, key string) error {
	z, now := v.p.z, v.p.z.w.Now()
	blind := v.p.recoveries[path.Dir(key)]
	hidden := !z.healed && now < blind.until && slices.Contains(blind.zones, v.store.zone)
	switch down := hidden || v.store.dead || now < v.store.awayUntil; {
	case down && z.set.Refuses:
		return v.failAfter(sc, time.Millisecond, sim.ErrUnavailable)
	case down:
		return v.failAfter(sc, silence, sim.ErrNoAnswer)
	case now < v.store.slowUntil:
		return v.p.h.Sleep(sc, time.Duration(z.rng.Int64N(int64(slowMax))))
	}
	return nil
}

func (v *view) reachToWrite(sc *host.Scope, key string) error {
	if v.store.refusesWrites {
		return v.failAfter(sc, time.Millisecond, sim.ErrUnavailable)
	}
	return v.reach(sc, key)
}

func (v *view) failAfter(sc *host.Scope, d time.Duration, cause error) error {
	if err := v.p.h.Sleep(sc, d); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", v.Name(), cause)
}

func (v *view) Name() string { return fmt.Sprint("simulated zonal store ", v.store.index) }

func (v *view) Put(sc *host.Scope, key string, body objectstore.Body) error {
	if err := v.reachToWrite(sc, key); err != nil {
		return err
	}
	return v.objects.Put(sc, key, body)
}

func (v *view) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	v.p.sends(key, body.Size(), v.p.z.set.commitTokens()+tokensPerMiB*float64(body.Size())/(1<<20))
	v.p.checkList(key, false)
	if err := v.reachToWrite(sc, key); err != nil {
		return err
	}
	return v.objects.PutIfAbsent(sc, key, body)
}

func (v *view) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if err := v.reach(sc, key); err != nil {
		return err
	}
	return v.objects.GetRange(sc, key, off, dst)
}

func (v *view) Head(sc *host.Scope, key string) (objectstore.Info, error) {
	if err := v.reach(sc, key); err != nil {
		return objectstore.Info{}, err
	}
	return v.objects.Head(sc, key)
}

func (v *view) Delete(sc *host.Scope, key string) error {
	v.p.z.checkDelete(v.store, key)
	if err := v.reach(sc, key); err != nil {
		return err
	}
	return v.objects.Delete(sc, key)
}

// List also notices recoveries, because each begins by listing the keys of its WAL.
func (v *view) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	dir := path.Dir(q.Prefix)
	if _, begun := v.p.recoveries[dir]; !begun && strings.HasPrefix(dir, "wal/") {
		v.p.recoveries[dir] = v.p.z.meetRecovery()
	}
	if v.store.refusesListing && strings.HasPrefix(dir, "wal/") {
		v.store.refusesListing = false
		return objectstore.Page{}, v.failAfter(sc, time.Millisecond, sim.ErrUnavailable)
	}
	if err := v.reach(sc, q.Prefix); err != nil {
		return objectstore.Page{}, err
	}
	return v.objects.List(sc, q)
}
