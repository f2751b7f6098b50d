package node

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/controller/custody/storesurvey"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// methodDialBack asks a broker to call the address in the request. The empty response says only that it has tried. The
// requester must see for itself whether the call arrives, because a wrong address can lead to another node.
const methodDialBack = rpc.BulkMethod | 25

const (
	inboundCheckEvery = time.Second
	// dialBackWait bounds a dial-back: the call that a broker makes to another at its request.
	dialBackWait = time.Second
)

var errNoWitness = errors.New("the broker has no lease, so it cannot take over")

// inboundWatch takes a broker out of service while no node can connect to it and another can take over (rule 90). Its
// heartbeats leave on its own connections, so the controllers would let it keep partitions that nobody can forward to.
//
// One task calls check every second. It tells a custody.Watch for how long the broker has received nothing, asks the
// witnesses that the Watch names to call the broker back, and publishes the verdict. Other tasks read only the two
// atomic flags.
type inboundWatch struct {
	n           *Node
	survey      storesurvey.Survey
	suspected   atomic.Bool // dial-backs have not arrived for a while; health reports that
	unreachable atomic.Bool // the broker renews no lease, and does not register again
}

func (w *inboundWatch) register(n *Node) {
	w.n = n
	n.server.Handle(rpc.Endpoint{Method: methodDialBack, Name: "node.dialback", Handler: w.serveDialBack})
	n.server.Handle(storesurvey.Endpoint(&n.wals.WALStores, n.client.Read))
}

func (w *inboundWatch) serveDialBack(sc *host.Scope, _ *rpc.Peer, addr []byte) ([]byte, error) {
	if _, held := w.n.Lease(); !held {
		return nil, errNoWitness
	}
	_, _ = w.n.pool.Call(sc, string(addr), health.Method, nil, dialBackWait) // the caller sees whether it arrives
	return nil, sc.Err()
}

// run works until sc ends or the broker has drained.
func (w *inboundWatch) run(sc *host.Scope) {
	watch := custody.Watch{Trouble: custody.Unreachable}
	for w.n.h.Sleep(sc, inboundCheckEvery) == nil && !w.n.health.closed.Load() {
		w.check(sc, &watch)
	}
}

func (w *inboundWatch) check(sc *host.Scope, watch *custody.Watch) {
	n := w.n
	var view *custody.View
	silence := w.silence()
	if watch.Due(silence) {
		n.client.Read(func(s *metadata.State) { view = custody.ViewOf(s) })
	}
	site := custody.OwnSite(n.id(), n.cfg.Rack, n.cfg.ObjectWAL, n.cfg.LocalWAL, n.wals.OwnID())
	w.survey.Complete(sc, n.h, n.pool, view, site)
	_, leased := n.Lease()
	if q := watch.Ask(view, site, silence, leased); len(q.Witnesses) > 0 {
		answer := w.requestDialBack(sc, q.Witnesses)
		watch.Hear(n.h.Now(), answer, w.silence())
	}
	givesWay := watch.Verdict == custody.GiveWay
	if gaveWay := w.unreachable.Swap(givesWay); givesWay && !gaveWay {
		n.h.Log().Error("no node can connect to this broker, so it gives up its partitions until one can; check its "+
			"firewall and --cluster-advertise", "address", n.cfg.clusterAddr())
	}
	w.suspected.Store(watch.Verdict != custody.Keep)
}

// requestDialBack returns Yes if any witness has tried to call.
func (w *inboundWatch) requestDialBack(sc *host.Scope, witnesses []custody.Broker) custody.Answer {
	n := w.n
	errs := make([]error, len(witnesses))
	err := fanout.Each(sc, n.h, len(witnesses), len(witnesses), func(sc *host.Scope, i int) error {
		_, errs[i] = n.pool.Call(sc, witnesses[i].Address, methodDialBack, []byte(n.cfg.clusterAddr()), 2*dialBackWait)
		return nil
	})
	if err == nil && slices.Contains(errs, nil) {
		return custody.Yes
	}
	return custody.No
}

func (w *inboundWatch) silence() time.Duration { return w.n.h.Now().Sub(w.n.server.HeardAt()) }

// await returns when the broker may register again.
func (w *inboundWatch) await(sc *host.Scope) error {
	for w.unreachable.Load() {
		if err := w.n.h.Sleep(sc, inboundCheckEvery); err != nil {
			return err
		}
	}
	return nil
}
