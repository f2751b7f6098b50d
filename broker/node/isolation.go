package node

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/probe"
)

const (
	isolationCheckEvery = 500 * time.Millisecond
	// lapseTolerated is how long a broker may be without its lease before it asks other nodes for the reason. It is long
	// enough for the lease to return after an election.
	lapseTolerated = 2 * time.Second
	// peerHealthWait bounds the wait for another node's health.
	peerHealthWait = time.Second
	// isolatedChecks is how many checks in a row must find no shared fault. One is not enough, because a check can fall
	// between the end of an election and the first lease that the new leader grants.
	isolatedChecks = 2
	// quorumLossTolerated limits how long a broker keeps its clients on the grounds that no other broker has a lease
	// either. That evidence can be wrong: the brokers that it knows may all be cut off together while a newer one serves,
	// and a firewall can make nodes look down.
	quorumLossTolerated = time.Minute
	// peerHealthCalls bounds the nodes that are asked at a time.
	peerHealthCalls = 64
)

// isolationWatch sends a broker's clients elsewhere while it has no lease, unless they would fare no better there
// (rule 89). A broker that is cut off cannot learn that it was fenced, and clients keep a connection that responds.
//
// One task calls check, and owns the fields. Once the lease has been expired for lapseTolerated, it asks the other
// nodes for their health. If their responses show that the fault is shared, such as an election without a leader, the
// clients stay: reconnecting would only add load. Otherwise, after isolatedChecks such rounds in a row, it suspends the
// clients until the lease is back. Safety does not depend on it, because the WAL acknowledges nothing without the
// lease.
type isolationWatch struct {
	n         *Node
	lapsedAt  host.Time // when a check first found the lease expired; 0 while it is held
	notShared int       // checks in a row that found no shared fault
}

// run works until sc ends or the broker has drained.
func (w *isolationWatch) run(sc *host.Scope) {
	for w.n.h.Sleep(sc, isolationCheckEvery) == nil && !w.n.health.closed.Load() {
		w.check(sc)
	}
}

func (w *isolationWatch) check(sc *host.Scope) {
	n := w.n
	run := n.epochs.served.Load()
	switch {
	case w.hasLease() || run != n.epochs.latest.Load(): // a broker that registers again has closed its listeners
		w.lapsedAt, w.notShared = 0, 0
		if n.health.isolated.Swap(false) {
			run.ResumeClients()
		}
	case w.lapsedAt == 0:
		w.lapsedAt = n.h.Now()
	case n.h.Now().Sub(w.lapsedAt) < lapseTolerated || n.health.isolated.Load():
	case w.faultIsShared(sc):
		probe.Hit(probe.NodeKeepsClients)
		w.notShared = 0
	default:
		w.notShared++
		if w.notShared >= isolatedChecks && !w.hasLease() {
			probe.Hit(probe.NodeSuspendsClients)
			n.health.isolated.Store(true)
			run.SuspendClients("the broker's lease has expired, and it cannot rule out that others serve")
		}
	}
}

func (w *isolationWatch) hasLease() bool {
	_, held := w.n.Lease()
	return held
}

// faultIsShared reports whether clients would fare no better at another broker. That is the case if a majority of the
// controllers has no leader or, for up to quorumLossTolerated, if no other broker seems to have a lease.
func (w *isolationWatch) faultIsShared(sc *host.Scope) bool {
	controllers := w.n.client.Controllers()
	live, others := w.otherBrokers()
	peers := w.ask(sc, union(slices.Concat(controllers, live), others...))
	count := func(addresses []string, holds func(peerState) bool) (nodes int) {
		for _, addr := range addresses {
			if holds(peers[addr]) {
				nodes++
			}
		}
		return nodes
	}
	if count(controllers, peerState.isLeaderless) > len(controllers)/2 {
		return true
	}
	// A firewall, a proxy or a rejected certificate makes every other node look down. So believe that the other brokers
	// are down only if at least one node besides this one responds.
	delete(peers, w.n.cfg.clusterAddr())
	if len(live) > 0 && count(slices.Concat(controllers, live), peerState.responds) == 0 {
		return false
	}
	// Every live broker must have responded or be known to be down, because a silent one may be serving.
	accountedFor := count(live, func(p peerState) bool { return p.responds() || p.down }) == len(live)
	return accountedFor && count(slices.Concat(live, others), peerState.serves) == 0 &&
		!longtimer.QuorumLoss.Passed(w.n.h, w.n.h.Now().Sub(w.lapsedAt), quorumLossTolerated)
}

// otherBrokers returns the addresses of the other brokers. live has those that were live when the node last heard from
// the controllers. others has those that may have registered since: the rest of the metadata's brokers, and those that
// gossip knows.
func (w *isolationWatch) otherBrokers() (live, others []string) {
	n := w.n
	n.client.Read(func(s *metadata.State) {
		for _, b := range s.Brokers() {
			switch {
			case b.ID == n.id() || b.Address == "":
			case b.Live:
				live = append(live, b.Address)
			default:
				others = append(others, b.Address)
			}
		}
	})
	seen, _ := n.Gossip()
	for _, m := range seen.Members {
		if !m.Local && m.Roles&gossip.RoleBroker != 0 {
			others = append(others, m.Cluster)
		}
	}
	return live, others
}

// peerState is what a request for a node's health has shown. The zero value is silence, which proves nothing.
type peerState struct {
	report *health.Report
	down   bool // its machine refused or closed the connection
}

func (p peerState) responds() bool { return p.report != nil }

func (p peerState) isLeaderless() bool {
	return p.report != nil && !p.report.Voting && p.report.Has(health.NoQuorum)
}

func (p peerState) serves() bool {
	return p.report != nil && (p.report.Ready || p.report.Has(health.Draining))
}

// ask requests the health of the nodes at addresses, and returns the outcomes by address.
func (w *isolationWatch) ask(sc *host.Scope, addresses []string) map[string]peerState {
	h := w.n.h
	sc, cancel := sc.Child(h.Now().Add(peerHealthWait))
	defer cancel()
	states := make([]peerState, len(addresses))
	_ = fanout.Each(sc, h, len(addresses), peerHealthCalls, func(sc *host.Scope, i int) error { // fails only with sc
		response, err := w.n.pool.Call(sc, addresses[i], health.Method, nil, peerHealthWait)
		var report health.Report
		if err == nil && json.Unmarshal(response, &report) == nil {
			states[i].report = &report
		}
		states[i].down = errors.Is(err, host.ErrRefused) || errors.Is(err, host.ErrReset) || errors.Is(err, io.EOF)
		return nil
	})
	peers := map[string]peerState{}
	for i, state := range states {
		peers[addresses[i]] = state
	}
	return peers
}
