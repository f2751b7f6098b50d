package reference

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

// client is a producer or a consumer. The router runs one task for it per broker.
type client interface {
	// ready reports whether the client has something to request for a partition.
	ready(partition int32) bool
	// request makes one request for the partitions. It returns errRetry if the metadata may be stale, and any other
	// error if the run has failed.
	request(sc *host.Scope, c *conn, partitions []int32) error
	// batchLimit is the most partitions in one request.
	batchLimit() int
}

var errRetry = errors.New("refresh metadata and retry")

// router is the clients' metadata cache. It hands each partition to the tasks of its leader, with at most one request
// in flight per client and partition.
type router struct {
	h         host.Host
	bootstrap func(attempt int) string
	fail      func(error)

	clients  []client
	inFlight [][]bool // by client and partition
	routes   []*route
	leaders  []*route // by partition; nil = none
	epochs   []int32  // by partition
	stale    host.Parker
}

// route is a broker that leads partitions. Its tasks end when it leads none.
type route struct {
	addr       string
	partitions []int32
	wake       []host.Parker // by client
	sent       []host.Time   // by client, when its request in flight began; 0 = there is none
}

func newRouter(h host.Host, bootstrap func(int) string, partitions int, clients []client, fail func(error)) *router {
	r := &router{
		h: h, bootstrap: bootstrap, fail: fail, clients: clients, stale: h.Parker(),
		leaders: make([]*route, partitions), epochs: make([]int32, partitions),
	}
	for range clients {
		r.inFlight = append(r.inFlight, make([]bool, partitions))
	}
	return r
}

// run refreshes the metadata after each error, until sc ends.
func (r *router) run(sc *host.Scope) {
	c := &conn{h: r.h}
	defer c.close()
	for failures := 0; ; {
		if addr := r.bootstrap(failures); addr != c.addr {
			c.close()
			c.addr = addr
		}
		resp, err := fetchMetadata(sc, c)
		if err != nil {
			failures++
		}
		if err != nil || !r.update(sc, resp) {
			r.stale.Unpark()
		}
		if r.h.Sleep(sc, retryBackoff) != nil || r.stale.Park(sc, 0) != nil {
			return
		}
	}
}

func fetchMetadata(sc *host.Scope, c *conn) (*kmsg.MetadataResponse, error) {
	req := &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(topic)}}}
	resp := &kmsg.MetadataResponse{}
	return resp, c.call(sc, req, resp)
}

// update applies a response and reports whether every partition has a leader.
func (r *router) update(sc *host.Scope, resp *kmsg.MetadataResponse) bool {
	addrs := map[int32]string{}
	for _, b := range resp.Brokers {
		addrs[b.NodeID] = fmt.Sprintf("%s:%d", b.Host, b.Port)
	}
	for _, rt := range r.routes {
		rt.partitions = rt.partitions[:0]
	}
	clear(r.leaders)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r.epochs[p.Partition] = max(r.epochs[p.Partition], p.LeaderEpoch)
			if addr, live := addrs[p.Leader]; live {
				rt := r.routeTo(sc, addr)
				rt.partitions, r.leaders[p.Partition] = append(rt.partitions, p.Partition), rt
			}
		}
	}
	r.routes = slices.DeleteFunc(r.routes, func(rt *route) bool {
		for _, p := range rt.wake {
			p.Unpark()
		}
		return len(rt.partitions) == 0
	})
	return !slices.Contains(r.leaders, nil)
}

func (r *router) find(addr string) *route {
	if i := slices.IndexFunc(r.routes, func(rt *route) bool { return rt.addr == addr }); i >= 0 {
		return r.routes[i]
	}
	return nil
}

func (r *router) routeTo(sc *host.Scope, addr string) *route {
	if rt := r.find(addr); rt != nil {
		return rt
	}
	rt := &route{addr: addr, sent: make([]host.Time, len(r.clients))}
	r.routes = append(r.routes, rt)
	for i := range r.clients {
		rt.wake = append(rt.wake, r.h.Parker())
		r.h.Go(sc, "client", func(sc *host.Scope) { r.serve(sc, rt, i) })
	}
	return rt
}

// notify tells a client's task that a partition may be ready.
func (r *router) notify(client int, partition int32) {
	if rt := r.leaders[partition]; rt != nil {
		rt.wake[client].Unpark()
	}
}

// serve makes the requests of client i to one broker.
func (r *router) serve(sc *host.Scope, rt *route, i int) {
	c := &conn{h: r.h, addr: rt.addr}
	defer c.close()
	var picked []int32
	for turn := 0; len(rt.partitions) > 0 && sc.Err() == nil; turn++ {
		if picked = r.pick(picked[:0], rt, i, turn); len(picked) == 0 {
			_ = rt.wake[i].Park(sc, 0) // the loop checks sc
			continue
		}
		rt.sent[i] = r.h.Now()
		err := r.clients[i].request(sc, c, picked)
		rt.sent[i] = 0
		for _, p := range picked {
			if r.inFlight[i][p] = false; r.leaders[p] != rt {
				r.notify(i, p)
			}
		}
		if errors.Is(err, errRetry) {
			r.stale.Unpark()
			_ = r.h.Sleep(sc, retryBackoff) // likewise
		} else if err != nil {
			r.fail(fmt.Errorf("%s: %w", rt.addr, err))
			return
		}
	}
}

// pick chooses the partitions of a request. It starts at another one each turn, so that a backlog starves none.
func (r *router) pick(picked []int32, rt *route, i, turn int) []int32 {
	client, limit := r.clients[i], r.clients[i].batchLimit()
	for k := 0; k < len(rt.partitions) && len(picked) < limit; k++ {
		if p := rt.partitions[(turn+k)%len(rt.partitions)]; !r.inFlight[i][p] && client.ready(p) {
			r.inFlight[i][p] = true
			picked = append(picked, p)
		}
	}
	return picked
}

// leaderChanges returns the sum of the partitions' leader epochs, which every move and failover raises.
func (r *router) leaderChanges() (n int) {
	for _, epoch := range r.epochs {
		n += int(epoch)
	}
	return n
}
