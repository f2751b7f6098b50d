package node

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// methodDialBack asks a broker to call the address in the request. The empty response says only that it has tried. The
// requester must see for itself whether the call arrives, because a wrong address can lead to another node.
const methodDialBack = rpc.BulkMethod | 25

const (
	inboundCheckEvery = time.Second
	// inboundSilence is how long a broker may receive nothing before it asks another broker to call it back. Connected
	// peers ping every second.
	inboundSilence = 3 * time.Second
	// dialBackWait bounds one such call, a dial-back.
	dialBackWait = time.Second
	// dialBacksFailFor is how long every dial-back must fail to arrive before the broker counts as unreachable. It is
	// longer than the caller's rpc.Router needs to find a relay.
	dialBacksFailFor = 10 * time.Second
	// dialBacksReportAfter is how long dial-backs must fail to arrive before the node's health reports it. Clients of
	// other brokers are waiting by then.
	dialBacksReportAfter = 3 * time.Second
)

var errNoWitness = errors.New("the broker has no lease, so it cannot take over")

// inboundWatch takes a broker out of service while no node can connect to it and another can take over (rule 90). Its
// heartbeats leave on its own connections, so the controllers would let it keep partitions that nobody can forward to.
//
// One task calls check every second. When the broker has received nothing for inboundSilence, that task asks the
// brokers that could take over (its successors) to call it back. Only if they report having tried for dialBacksFailFor,
// and no call has arrived, does it set unreachable. A successor that cannot be asked proves nothing, and any incoming
// message resets the watch. Other tasks read only the two atomic flags.
type inboundWatch struct {
	n           *Node
	suspected   atomic.Bool // dial-backs have not arrived for dialBacksReportAfter; health reports that
	unreachable atomic.Bool // the broker renews no lease, and does not register again

	// Used by run only.
	failingSince host.Time // when the successors first called without reaching this broker, or 0
	errorsInARow int       // failed requests to the successors, which prove nothing
	witness      int       // selects the successor to ask, round robin
}

func (w *inboundWatch) register(n *Node) {
	w.n = n
	n.server.Handle(rpc.Endpoint{Method: methodDialBack, Name: "node.dialback", Handler: w.serveDialBack})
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
	for w.n.h.Sleep(sc, inboundCheckEvery) == nil && !w.n.health.closed.Load() {
		w.check(sc)
	}
}

func (w *inboundWatch) check(sc *host.Scope) {
	n := w.n
	var successors []string
	if w.silent() {
		successors = w.successors()
	}
	if len(successors) == 0 {
		w.reset()
		return
	}
	err := w.requestDialBack(sc, w.nextWitnesses(successors))
	status, refused := errors.AsType[*rpc.Status](err)
	switch {
	// Either a message has arrived, or the successor runs an older release without dial-backs, which could never show that
	// this broker is reachable.
	case !w.silent(), refused && status.Code == rpc.CodeNoMethod:
		w.reset()
	case err == nil:
		w.failingSince = cmp.Or(w.failingSince, n.h.Now())
		w.errorsInARow = 0
	default:
		w.errorsInARow++
		if w.errorsInARow >= len(successors) {
			w.failingSince = 0
		}
	}
	if w.failingSince != 0 && n.h.Now().Sub(w.failingSince) >= dialBacksFailFor && !w.unreachable.Load() {
		w.unreachable.Store(true)
		n.h.Log().Error("no node can connect to this broker, so it gives up its partitions until one can; check its "+
			"firewall and --cluster-advertise", "address", n.cfg.clusterAddr())
	}
	w.suspected.Store(w.failingSince != 0 && n.h.Now().Sub(w.failingSince) >= dialBacksReportAfter)
}

// nextWitnesses returns the successors to ask for a dial-back. It normally takes one at a time, in turn, so that a
// single broker that cannot dial out does not make this one look unreachable. After an error it takes all of them,
// provided that this broker has its lease: most may be behind the same firewall, and asking them in turn would cost a
// timeout each.
func (w *inboundWatch) nextWitnesses(successors []string) []string {
	w.witness++
	if _, held := w.n.Lease(); held && w.errorsInARow > 0 {
		return successors
	}
	return []string{successors[w.witness%len(successors)]}
}

// requestDialBack succeeds if any witness has tried to call.
func (w *inboundWatch) requestDialBack(sc *host.Scope, witnesses []string) error {
	n := w.n
	errs := make([]error, len(witnesses))
	err := fanout.Each(sc, n.h, len(witnesses), len(witnesses), func(sc *host.Scope, i int) error {
		_, errs[i] = n.pool.Call(sc, witnesses[i], methodDialBack, []byte(n.cfg.clusterAddr()), 2*dialBackWait)
		return nil
	})
	if err != nil || slices.Contains(errs, nil) {
		return err
	}
	return errors.Join(errs...)
}

func (w *inboundWatch) reset() {
	w.failingSince = 0
	w.errorsInARow = 0
	w.suspected.Store(false)
	w.unreachable.Store(false)
}

func (w *inboundWatch) silent() bool { return w.n.h.Now().Sub(w.n.server.HeardAt()) >= inboundSilence }

// successors returns the addresses of the brokers that could recover this one's WAL and lead its partitions. Any broker
// can recover an object WAL, only those in the same rack a volume, and none a local WAL.
func (w *inboundWatch) successors() (addresses []string) {
	n := w.n
	if n.cfg.LocalWAL {
		return nil
	}
	n.client.Read(func(s *metadata.State) {
		for _, seat := range s.Seats() {
			if seat.Broker != n.id() && (n.cfg.ObjectWAL || seat.Rack == n.cfg.Rack) {
				b, _ := s.Broker(seat.Broker)
				addresses = append(addresses, b.Address)
			}
		}
	})
	return addresses
}

// await returns when the broker may register again.
func (w *inboundWatch) await(sc *host.Scope) error {
	for w.unreachable.Load() {
		if err := w.n.h.Sleep(sc, inboundCheckEvery); err != nil {
			return err
		}
	}
	return nil
}
