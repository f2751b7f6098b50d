package workload

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/objectwal"
)

// WorkSeparateWALs counts the object WALs that were written to a separate store.
const WorkSeparateWALs = "object WALs in a separate store"

// StoreName names one of a run's object stores.
type StoreName string

// The stores of a run. No node should use the last.
const (
	DataStore    StoreName = "data"
	WALStoreA    StoreName = "a"
	WALStoreB    StoreName = "b"
	foreignStore StoreName = "foreign"
)

// WALStoreSettings put the object WALs of a run in a separate store. The zero value leaves them in the data store.
type WALStoreSettings struct {
	// Nodes that start before MoveAt write to From. Later ones write to To, and have From as the previous store.
	From    StoreName     `json:"from,omitempty"`
	To      StoreName     `json:"to"`
	MoveAt  time.Duration `json:"move_at_ns,omitempty"`
	Latency sim.Latency   `json:"latency"` // of the WAL stores
	// The run's store outages spare the data store, or the WAL stores, or neither.
	SpareData bool `json:"spare_data,omitempty"`
	SpareWAL  bool `json:"spare_wal,omitempty"`
}

// DrawWALStore gives most runs with an object WAL a separate store for it, and moves the WAL in a third of those.
func (s *Settings) DrawWALStore(seed uint64) {
	rng := stream(seed, "wal store", 0)
	if !s.hasObjectWAL() || rng.IntN(3) == 0 {
		return
	}
	w := WALStoreSettings{To: WALStoreA}
	w.Latency = sim.Latency{Min: time.Millisecond, Max: pick(rng, 2*time.Millisecond, 10*time.Millisecond)}
	if rng.IntN(3) == 0 {
		move := pick(rng, [2]StoreName{DataStore, WALStoreA}, [2]StoreName{WALStoreA, WALStoreB},
			[2]StoreName{WALStoreA, DataStore})
		w.From, w.To, w.MoveAt = move[0], move[1], between(rng, time.Second, s.Duration)
	}
	// While brokers write to different stores, an outage of one may rightly cost some of them their epochs.
	if spared := rng.IntN(3); s.Cluster == nil || w.MoveAt == 0 {
		w.SpareData, w.SpareWAL = spared == 1, spared == 2
	}
	s.Node.WALStore = w
}

// hasObjectWAL reports whether some node has an object WAL.
func (s *Settings) hasObjectWAL() bool {
	if c := s.Cluster; c != nil {
		return slices.ContainsFunc(c.Nodes, func(n ClusterNode) bool { return n.ObjectWAL })
	}
	return s.Node.ObjectWAL
}

func (w WALStoreSettings) validate() error {
	known := []StoreName{DataStore, WALStoreA, WALStoreB}
	valid := slices.Contains(known, w.To) && (w.MoveAt == 0 || slices.Contains(known, w.From) && w.From != w.To)
	if w != (WALStoreSettings{}) && (!valid || w.Latency.Min <= 0 || w.Latency.Max < w.Latency.Min) {
		return errors.New("node: wal_store needs a latency, and to and from must be two of data, a and b")
	}
	return nil
}

// OutageCause returns what a leader must report in the run's outage, and false if it need not notice.
func (w WALStoreSettings) OutageCause() (_ health.Cause, notices bool) {
	if !w.SpareData {
		return health.StoreUnreachable, true
	}
	return health.WALStoreUnreachable, w.From != DataStore // a server that never restarted may have no WAL store
}

// walStores divides the world's keys among the stores of a run. A WAL's keys belong to the store that wrote the first,
// and keep their names, so that faults and backups find them. Any other key of a WAL store has that store's name as its
// extension, and so has a WAL's key in a store that is not its home.
type walStores struct {
	homes map[string]StoreName // by the directory of a WAL's keys
}

// physical returns the world's key for a key of a store.
func (ws *walStores) physical(store StoreName, key string) string {
	_, _, isWAL := objectwal.ParseKey(key)
	if isWAL && ws.homes[path.Dir(key)] == store || !isWAL && store == DataStore {
		return key
	}
	return key + "." + string(store)
}

// logical is the inverse of physical.
func (ws *walStores) logical(key string) (StoreName, string) {
	if ext := path.Ext(key); ext != "" {
		return StoreName(ext[1:]), strings.TrimSuffix(key, ext)
	}
	return cmp.Or(ws.homes[path.Dir(key)], DataStore), key
}

// WithStores returns cfg with the stores that a node gets if it starts now.
func (c *Crowd) WithStores(h host.Host, cfg node.Config) node.Config {
	return c.zonal.Configure(h, c.withWALStores(h, cfg))
}

func (c *Crowd) withWALStores(h host.Host, cfg node.Config) node.Config {
	set := c.settings.Node.WALStore
	if set.To == "" || cfg.Store == nil {
		return cfg
	}
	own, other := set.To, set.From
	if c.w.Now() < host.Time(set.MoveAt) {
		own, other = set.From, ""
		if c.settings.Cluster != nil { // no operator finishes the rolling restart, so every broker can read both stores
			other = set.To
		}
	}
	cfg.Store = c.storeNamed(h, DataStore)
	if own != DataStore {
		cfg.WALStore = c.storeNamed(h, own)
	}
	if other != "" && other != DataStore {
		cfg.PreviousWALStore = c.storeNamed(h, other)
	}
	return cfg
}

// withWrongWALStore leaves out the WAL store of cfg, or gives it another one, if the node must then be refused.
func (c *Crowd) withWrongWALStore(h host.Host, cfg *node.Config) bool {
	rng := stream(c.plan.Seed, "wrong WAL store", int32(c.w.Now().Sub(0).Milliseconds()))
	if cfg.WALStore == nil || !cfg.ObjectWAL || c.settings.Node.WALStore.MoveAt > 0 || len(c.stores.homes) == 0 ||
		rng.IntN(2) == 0 {
		return false
	}
	cfg.WALStore = pick(rng, nil, c.storeNamed(h, foreignStore))
	return true
}

func (c *Crowd) storeNamed(h host.Host, name StoreName) objectstore.Store {
	set := c.settings.Node.WALStore
	profile := sim.StoreProfile{Latency: set.Latency, Spared: set.SpareWAL}
	if c.stores.homes == nil {
		c.stores.homes = map[string]StoreName{}
	}
	if name == DataStore {
		profile = sim.StoreProfile{Spared: set.SpareData}
	}
	return &namedStore{c.w.StoreWith(h, profile), c, name}
}

// namedStore is one store of a run.
type namedStore struct {
	world objectstore.Store
	c     *Crowd
	name  StoreName
}

func (s *namedStore) Name() string { return "simulated store " + string(s.name) }

func (s *namedStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.world.Put(sc, s.c.stores.physical(s.name, key), body)
}

func (s *namedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	ws := &s.c.stores
	if _, _, isWAL := objectwal.ParseKey(key); isWAL && ws.homes[path.Dir(key)] == "" {
		ws.homes[path.Dir(key)] = s.name
		if s.name != DataStore {
			s.c.exercised.Add(WorkSeparateWALs, 1)
		}
	}
	return s.world.PutIfAbsent(sc, ws.physical(s.name, key), body)
}

func (s *namedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	return s.world.GetRange(sc, s.c.stores.physical(s.name, key), off, dst)
}

func (s *namedStore) Head(sc *host.Scope, key string) (objectstore.Info, error) {
	info, err := s.world.Head(sc, s.c.stores.physical(s.name, key))
	return objectstore.Info{Key: key, Size: info.Size}, err
}

func (s *namedStore) Delete(sc *host.Scope, key string) error {
	return s.world.Delete(sc, s.c.stores.physical(s.name, key))
}

func (s *namedStore) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	q.Limit = max(q.Limit, objectstore.ServicePage) // so that skipping the keys of other stores takes few requests
	all, err := s.world.List(sc, q)
	page := objectstore.Page{Next: all.Next}
	for _, info := range all.Objects {
		if store, key := s.c.stores.logical(info.Key); store == s.name && key > q.After {
			page.Objects = append(page.Objects, objectstore.Info{Key: key, Size: info.Size})
		}
	}
	return page, err
}

// WALBuckets returns the run's WAL stores for fsck.
func (c *Crowd) WALBuckets() (list []fsck.Bucket) {
	set := c.settings.Node.WALStore
	for _, name := range []StoreName{set.To, set.From} {
		if name != "" && name != DataStore {
			list = append(list, walBucket{c, name})
		}
	}
	return list
}

type walBucket struct {
	c    *Crowd
	name StoreName
}

func (b walBucket) List() (list []fsck.Object, err error) {
	all, err := bucketImage{b.c.w}.List()
	for _, o := range all {
		if store, key := b.c.stores.logical(o.Key); store == b.name {
			list = append(list, fsck.Object{Key: key, Size: o.Size})
		}
	}
	return list, err
}

func (b walBucket) Get(key string) ([]byte, error) {
	return bucketImage{b.c.w}.Get(b.c.stores.physical(b.name, key))
}
