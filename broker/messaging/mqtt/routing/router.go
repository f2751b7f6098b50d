package routing

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	methodRead = rpc.BulkMethod | 114

	sweepEvery = 10 * time.Second
	// interestIdle is several times the long poll of a tail.
	interestIdle = 30 * time.Second
	// indexIdle keeps the index of a log for devices that wake once a day.
	indexIdle = 48 * time.Hour
	// How many of the latest leader epochs a response lists. A read needs few, because a tail sees every change of leader.
	// A query for the bounds needs more, because a session may have been away for many changes.
	epochsOfRead, epochsOfBounds = 4, 64
)

// Deps are the parts of the broker that a Router uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Forwarder  *forward.Forwarder
	// Indexes and recent records each take up to an eighth of Memory.
	Memory clientmem.Share
}

// Router lets the leader of a partition filter MQTT messages, so that a broker does not have to fetch every record to
// serve a few subscriptions. Each broker has one, with two roles. Its Readers send their keys to the partition's
// leader. As a leader, it answers from an index of each log that it was asked about (ledLog) and from the keys that
// tailing readers have registered (interests).
//
// Any task may use it. Everything that it holds as a leader can be rebuilt: a sweep task drops idle indexes and
// registrations, and a reader whose registration is gone sends its keys again.
type Router struct {
	deps     Deps
	h        host.Host
	endpoint *forward.Endpoint
	count    atomic.Int64 // of logs

	mu          host.Mutex // guards the fields below
	logs        []*ledLog
	byPartition map[*replica.Partition]*ledLog
	interests   map[string]*selection
}

// New returns a Router without tasks.
func New(deps Deps) *Router {
	r := &Router{
		deps: deps, h: deps.Supervisor.Host, byPartition: map[*replica.Partition]*ledLog{},
		interests: map[string]*selection{},
	}
	r.mu.Init(r.h)
	r.endpoint = deps.Forwarder.NewEndpoint(methodRead, "broker.mqtt.select", r.serveEncoded)
	return r
}

// Register makes a server respond to other brokers.
func (r *Router) Register(server *rpc.Server) { r.endpoint.Register(server) }

func (r *Router) serveEncoded(sc *host.Scope, body []byte) ([]byte, error) {
	var req request
	if err := decode(body, req.code); err != nil {
		return nil, err
	}
	got, err := r.serve(sc, &req, r.h.Now().Add(replica.ArrivalWait))
	if err != nil {
		return nil, err
	}
	return encode(got.code), nil
}

// serve answers a request as the partition's leader. If the partition is still moving here, it waits until the given
// time.
func (r *Router) serve(sc *host.Scope, req *request, until host.Time) (Result, error) {
	t := r.deps.Topics.ByID(req.from.Topic)
	if t == nil || t.Deleting || !t.Has(req.from.Index) || r.deps.Storage.CheckReady() != nil {
		return Result{}, replica.ErrNotLeader // the caller may know of the topic first
	}
	p, err := r.deps.Topics.Await(sc, t, req.from.Index, until)
	if err != nil {
		return Result{}, err
	}
	if req.maxBytes == 0 {
		return r.bounds(sc, t, p)
	}
	read := leaderRead{ledLog: r.logOf(p), req: req, selection: r.selectionOf(req)}
	err = read.run(sc)
	read.result.Epochs = p.LatestEpochs(epochsOfRead)
	return read.result, err
}

func (r *Router) bounds(sc *host.Scope, t *replica.Topic, p *replica.Partition) (got Result, err error) {
	query := []replica.OffsetQuery{{Topic: t, Partition: p.Index, LeaderEpoch: -1, Target: replica.Latest}}
	if err := r.deps.Partitions.FindOffsets(sc, r.h.Now().Add(replica.ArrivalWait), query); err != nil {
		return got, err
	}
	got.End, got.Epochs = query[0].Found.Offset, p.LatestEpochs(epochsOfBounds)
	got.Start, _, err = p.Bounds() // last, because its success shows that End is from p's leader epoch
	return got, cmp.Or(query[0].Err, err)
}

func (r *Router) logOf(p *replica.Partition) *ledLog {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.byPartition[p]
	if l == nil {
		l = newLedLog(r, p)
		if r.logs == nil {
			r.h.Go(r.deps.Supervisor.Root, "broker.mqtt.index", r.sweep)
		}
		r.byPartition[p], r.logs = l, append(r.logs, l)
		r.count.Add(1)
	}
	l.usedAt = r.h.Now()
	return l
}

func (r *Router) selectionOf(req *request) *selection {
	if req.capacity == 0 { // a single read, not a registered Interest
		return newSelection(r.h, 4*len(req.keys))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.interests[string(req.interest[:])]
	if s == nil {
		s = newSelection(r.h, req.capacity)
		r.interests[string(req.interest[:])] = s
		r.deps.Memory.Add(s.bytes())
	}
	s.usedAt = r.h.Now()
	return s
}

// budget returns the bytes for each of a log's spans, packed keys and recent records.
func (r *Router) budget() int { return int(r.deps.Memory.Limit() / 8 / max(1, r.count.Load())) }

func (r *Router) sweep(sc *host.Scope) {
	for r.h.Sleep(sc, sweepEvery) == nil {
		now := r.h.Now()
		r.mu.Lock()
		for _, id := range slices.Sorted(maps.Keys(r.interests)) {
			if s := r.interests[id]; longtimer.MQTTInterestIdle.Passed(r.h, now.Sub(s.usedAt), interestIdle) {
				delete(r.interests, id)
				r.deps.Memory.Add(-s.bytes())
			}
		}
		r.logs = slices.DeleteFunc(r.logs, func(l *ledLog) bool {
			ended := l.review(now.Sub(l.usedAt) >= indexIdle)
			if ended {
				delete(r.byPartition, l.partition)
			}
			return ended
		})
		r.count.Store(int64(len(r.logs)))
		r.mu.Unlock()
	}
}
