package scale

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
)

var regionZones = []string{"a", "b", "c"}

// region is a fleet in three zones with the real balancer, because each of the two waits for the other.
type region struct {
	t        require.TestingT
	planner  *Planner
	balancer *balance.Planner
	now      time.Duration

	machines   []*machine
	partitions []load.Partition
	entry      map[string]float64 // egress of each zone's connections
	desired    map[fleet.Key]int
	refused    map[fleet.Key]string
	unreadable string // the zone whose pools cannot be described
	noSpot     bool   // there are only on-demand pools
	objectWAL  bool   // of new instances
	stranded   string // the zone in which a WAL volume awaits recovery
	launched   int
	summary    string
}

// newRegion has 60 partitions that together send so many MiB/s. A broker takes 80.
func newRegion(t require.TestingT, cfg Config, egress float64) *region {
	r := emptyRegion(t, cfg)
	r.run(5 * time.Minute)
	r.offer(egress)
	r.run(20 * time.Minute)
	return r
}

// emptyRegion has no broker yet.
func emptyRegion(t require.TestingT, cfg Config) *region {
	return &region{
		t: t, planner: NewPlanner(cfg), balancer: balance.NewPlanner(0), partitions: make([]load.Partition, 60),
		desired: map[fleet.Key]int{}, refused: map[fleet.Key]string{},
	}
}

func (r *region) offer(egress float64) {
	for i := range r.partitions {
		rates := load.Rates{In: egress * mib / 120, Out: egress * mib / 120}
		r.partitions[i].Rates, r.partitions[i].Recent = rates, rates
	}
}

func (r *region) refuse(zone, reason string) {
	for _, key := range fleet.Keys([]string{zone}) {
		r.refused[key] = reason
	}
}

func (r *region) lose(zone string) {
	r.refuse(zone, "outage")
	r.machines = slices.DeleteFunc(r.machines, func(x *machine) bool { return x.Rack == zone })
}

// sizes returns the instances and the partitions of each zone.
func (r *region) sizes() (instances, partitions [3]int) {
	led := (&load.Cluster{Partitions: r.partitions}).Led()
	for _, x := range r.machines {
		instances[x.Rack[0]-'a']++
		partitions[x.Rack[0]-'a'] += led[x.ID]
	}
	return instances, partitions
}

func (r *region) expect(instances, partitions [3]int) {
	gotInstances, gotPartitions := r.sizes()
	require.Equal(r.t, [][3]int{instances, partitions}, [][3]int{gotInstances, gotPartitions}, r.summary)
}

func (r *region) provide() (pools []fleet.Pool) {
	for _, key := range fleet.Keys(regionZones) {
		if r.noSpot && key.Market == fleet.Spot {
			continue
		}
		pool := fleet.Pool{Zone: key.Zone, Market: key.Market, Desired: r.desired[key], Refused: r.refused[key]}
		for _, x := range r.machines {
			if x.instance != "" && x.Rack == key.Zone && x.market == key.Market {
				pool.Instances = append(pool.Instances, fleet.Instance{ID: x.instance})
			}
		}
		for len(pool.Instances) < pool.Desired && pool.Refused == "" {
			r.launched++
			x := &machine{instance: fmt.Sprint("i-", r.launched), market: key.Market, boots: r.now + time.Minute}
			x.Broker = load.Broker{
				ID: int32(1000 + r.launched), Rack: key.Zone, Capacity: 100 * mib, Reported: true, ObjectWAL: r.objectWAL,
				OnDemand: key.Market == fleet.OnDemand,
			}
			r.machines, pool.Instances = append(r.machines, x), append(pool.Instances, fleet.Instance{ID: x.instance})
		}
		if key.Zone == r.unreadable {
			pool = fleet.Pool{Zone: key.Zone, Market: key.Market, Error: "not found"}
		}
		pools = append(pools, pool)
	}
	return pools
}

func (r *region) observe() (view *load.Cluster, nodes []Node) {
	view = &load.Cluster{At: host.Time(r.now), Clients: map[int32]load.Clients{}}
	view.HasVolumes = map[string]bool{r.stranded: true}
	var serving []int32
	live := map[string]float64{}
	for _, x := range r.machines {
		if x.boots > r.now {
			continue
		}
		n := Node{Live: !x.crashed, Draining: x.Draining}
		n.ID, n.Instance = x.ID, x.instance
		if x.instance != "" {
			nodes = append(nodes, n)
		}
		if !x.ObjectWAL {
			view.HasVolumes[x.Rack] = true
		}
		if x.crashed {
			continue
		}
		x.Available, x.Empty = !x.Draining, x.Draining
		view.Brokers = append(view.Brokers, x.Broker)
		live[x.Rack]++
		if x.Available {
			serving = append(serving, x.ID)
		}
	}
	for _, b := range view.Brokers {
		share := r.entry[b.Rack] / live[b.Rack]
		view.Clients[b.ID] = load.Clients{Egress: share, Recent: share}
	}
	for i := 0; i < len(r.partitions) && len(serving) > 0; i++ {
		p := &r.partitions[i]
		p.Stream, p.Movable, p.Measured = uint64(i), true, true
		if !slices.Contains(serving, p.Broker) {
			p.Broker = serving[i%len(serving)]
		}
		view.Partitions = append(view.Partitions, *p)
	}
	return view, nodes
}

func (r *region) run(d time.Duration) {
	for end := r.now + d; r.now < end; {
		r.now += 2 * poll
		pools := r.provide()
		require.LessOrEqual(r.t, len(r.machines), r.planner.cfg.Max+1)
		view, nodes := r.observe()
		for _, m := range r.balancer.Decide(view).Moves {
			r.partitions[m.Partition.Stream].Broker = m.To
		}
		r.planner.Observe(view)
		plan := r.planner.Decide(view.At, pools, nodes)
		r.summary = plan.Summary
		for _, a := range plan.Actions {
			at := slices.IndexFunc(r.machines, func(x *machine) bool { return x.instance == a.Instance })
			require.False(r.t, a.Zone != "" && a.Zone == r.unreadable, a)
			switch a.Kind {
			case Resize:
				r.desired[fleet.Key{Zone: a.Zone, Market: a.Market}] = a.To
			case Drain:
				r.machines[at].Draining = true
			case Terminate:
				r.desired[fleet.Key{Zone: r.machines[at].Rack, Market: a.Market}]--
				r.machines = slices.Delete(r.machines, at, at+1)
			}
		}
	}
}

var evenly = [3]int{20, 20, 20}

func TestEachZoneIsSizedForItsOwnLoad(t *testing.T) {
	r := newRegion(t, Config{Max: 30}, 0)
	r.expect([3]int{2, 2, 2}, evenly)
	r.offer(300)
	r.entry = map[string]float64{"b": 110 * mib}
	r.run(20 * time.Minute)
	r.expect([3]int{2, 3, 2}, evenly)
	r.entry = nil
	r.run(20 * time.Minute)
	r.expect([3]int{2, 2, 2}, evenly)
}

func TestSurvivorsCarryALostZoneUntilItReturns(t *testing.T) {
	r := newRegion(t, Config{Max: 30}, 900)
	r.expect([3]int{4, 4, 4}, evenly)
	r.lose("c")
	r.run(3 * time.Minute)
	r.expect([3]int{6, 6, 0}, [3]int{30, 30, 0})
	require.Contains(t, r.summary, "zone c: 0 serving, 1 wanted; on-demand launches are refused: outage")
	r.refuse("c", "")
	r.run(20 * time.Minute)
	r.expect([3]int{4, 4, 4}, evenly)
}

func TestSurvivorsGrowAtOnceWhileALostZoneIsStillListed(t *testing.T) {
	r := newRegion(t, Config{Max: 30}, 900)
	for _, x := range r.machines {
		x.crashed = x.Rack == "c"
	}
	r.run(20 * time.Second)
	instances, _ := r.sizes()
	require.Equal(t, [3]int{6, 6, 4}, instances, r.summary)
}

func TestOtherZonesGrowForOneThatCannot(t *testing.T) {
	r := newRegion(t, Config{Max: 30}, 0)
	r.refuse("a", "no capacity")
	r.offer(900)
	r.run(20 * time.Minute)
	instances, partitions := r.sizes()
	require.Equal(t, 2, instances[0])
	require.InDelta(t, 10, instances[1]+instances[2], 1, r.summary)
	require.LessOrEqual(t, partitions[0], 12, "90% of two brokers")
}

func TestAZonedFleetSettlesAfterOutages(t *testing.T) {
	for seed, cfg := range []Config{{Max: 9}, {Max: 14}, {Min: 10, Max: 14}, {Min: 11, Max: 11}} {
		r, rng := newRegion(t, cfg, 0), rand.New(rand.NewPCG(uint64(seed), 0))
		for range 4 {
			r.offer(1500 * rng.Float64())
			zone := regionZones[rng.IntN(3)]
			r.refused[fleet.Key{Zone: zone, Market: fleet.Spot}] = "no capacity"
			if rng.IntN(2) == 0 {
				r.lose(zone)
			}
			r.run(time.Duration(1+rng.IntN(6)) * time.Minute)
		}
		clear(r.refused)
		r.offer(600)
		r.run(time.Hour)
		launched := r.launched
		r.run(5 * time.Minute)
		instances, partitions := r.sizes()
		require.Equal(t, launched, r.launched, r.summary)
		require.Equal(t, evenly, partitions, r.summary)
		require.Len(t, r.machines, max(9, cfg.Min), r.summary)
		require.LessOrEqual(t, slices.Max(instances[:])-slices.Min(instances[:]), 1, r.summary)
		require.False(t, slices.ContainsFunc(r.machines, func(x *machine) bool { return x.market == fleet.OnDemand }))
	}
}
