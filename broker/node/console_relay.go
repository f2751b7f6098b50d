package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// consoleCallsMax bounds the calls of other nodes' consoles that a broker serves at a time.
const consoleCallsMax = 32

// ConsoleRelay carries the calls of the web console's users to the brokers.
type ConsoleRelay struct{ n *Node }

// NewConsoleRelay returns the relay of a started node.
func NewConsoleRelay(n *Node) ConsoleRelay { return ConsoleRelay{n} }

func (r ConsoleRelay) register() {
	r.n.server.Handle(rpc.Endpoint{
		Method: console.CallMethod, Name: "node.console.call",
		RequestMax: console.CallBytesMax, Concurrency: consoleCallsMax,
		Handler: func(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
			var call console.Call
			if err := call.Decode(request); err != nil {
				return nil, err
			}
			return r.serve(sc, &call).Encode(), nil
		},
	})
}

func (r ConsoleRelay) serve(sc *host.Scope, call *console.Call) *console.Result {
	if !r.n.serves.Load() || r.n.Broker() == nil {
		return console.Failed(console.FailedUnserved, "the broker is starting; try again")
	}
	return r.n.Broker().ConsoleCall(sc, call)
}

// Begin returns the scope for the calls of one HTTP request, and a function that ends the scope and frees its memory.
func (r ConsoleRelay) Begin() (*host.Scope, func()) {
	sc, cancel := r.n.guard.tasks.Child(r.n.h.Now().Add(console.CallTimeout))
	r.n.consoleMemory.begin(sc)
	return sc, func() {
		cancel()
		r.n.consoleMemory.end(sc)
	}
}

// Call calls the broker whose first listener is advertised as addr. An empty addr means this node's broker, or any
// live one if the node has none.
func (r ConsoleRelay) Call(sc *host.Scope, addr string, call *console.Call) *console.Result {
	result := r.route(sc, addr, call)
	if !r.n.consoleMemory.admit(sc, len(result.Frame)) {
		return console.Failed(console.FailedUnavailable,
			"other requests fill the console's share of this node's memory; try again, or raise --memory")
	}
	return result
}

func (r ConsoleRelay) route(sc *host.Scope, addr string, call *console.Call) *console.Result {
	if r.n.Standalone() || addr == "" && r.n.has(rpc.RoleBroker) {
		return r.serve(sc, call)
	}
	var brokers []metadata.Broker
	r.n.Metadata().Read(func(s *metadata.State) { brokers = s.Brokers() })
	brokers = slices.DeleteFunc(brokers, func(b metadata.Broker) bool {
		return !b.Live || addr != "" && !advertises(b, addr)
	})
	result := console.Failed(console.FailedUnavailable, "no live broker can serve the request; see weir cluster status")
	for _, b := range brokers {
		result = r.callBroker(sc, b, call)
		repeatable := call.Op != console.OpKafka // a Kafka request may have taken effect
		// Try the next broker only if this one certainly did not serve the call, or if it was unavailable and the call is
		// safe to repeat.
		if e := result.Err; e == nil ||
			e.Failure != console.FailedUnserved && (e.Failure != console.FailedUnavailable || !repeatable) {
			break
		}
	}
	return result
}

func advertises(b metadata.Broker, addr string) bool {
	if len(b.Endpoints) == 0 {
		return false
	}
	bare := strings.NewReplacer("[", "", "]", "") // removes the brackets of IPv6 addresses
	return bare.Replace(addr) == bare.Replace(fmt.Sprintf("%s:%d", b.Endpoints[0].Host, b.Endpoints[0].Port))
}

func (r ConsoleRelay) callBroker(sc *host.Scope, b metadata.Broker, call *console.Call) *console.Result {
	if b.ID == r.n.ID() {
		return r.serve(sc, call)
	}
	result, timeout := &console.Result{}, console.CallTimeout
	if call.Op == console.OpMode || call.Op == console.OpCheck { // leave time for the next broker
		timeout = consoleTimeout
	}
	body, err := r.n.peers.Call(sc, b.Address, console.CallMethod, call.Encode(), timeout)
	if err == nil {
		err = result.Decode(body)
	}
	switch {
	case errors.Is(err, rpc.ErrUnreachable):
		return console.Failed(console.FailedUnserved, "broker %d is unreachable; try again", b.ID)
	case err != nil: // err is not passed on, because it names addresses that the user need not know
		return console.Failed(console.FailedUnavailable, "broker %d did not respond; try again", b.ID)
	}
	return result
}
