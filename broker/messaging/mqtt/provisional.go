package mqtt

import (
	"cmp"
	"math"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// A connection with a clean session and no will stores nothing that its client relies on. In a cluster its Connect
// command is logged only so that the client's next connection, on any broker, can close this one. So CONNACK does not
// wait for that write, and the connection is called provisional (rule 72). The ticket, which permits one Connect, is
// explained at sessionPartition.

// registerLater logs the Connect of a provisional connection in the background. replaced is the connection that it
// has taken over, if any.
func (sv *saver) registerLater(connect mqttsession.Command, replaced mqttsession.Holder) {
	c, s := sv.c, sv.c.s
	sc, cancel := s.root().Child(0)
	var ended host.Future[struct{}]
	ended.Init(s.h)
	// The connection's Disconnect must wait for the task, which could otherwise get a new ticket and log a Connect after
	// it.
	sv.stopRegistering = func() {
		cancel()
		_, _ = ended.Wait(s.root(), 0) // it fails only if the broker has stopped
	}
	s.spawn("broker.mqtt.register", func(*host.Scope) {
		defer ended.Complete(struct{}{}, nil)
		if refusal := sv.register(sc, &connect, replaced); refusal != nil {
			c.end(refusal)
		}
	})
}

// register repeats a Connect until it is durable, or sc or the connection ends. It returns an error if the connection
// must end because it cannot have the session.
func (sv *saver) register(sc *host.Scope, connect *mqttsession.Command, replaced mqttsession.Holder) *mqttproto.Error {
	s := sv.c.s
	for delays := retryDelays(); ; {
		result, err := s.owner.call(sc, connect)
		switch {
		case err == nil && result.Verdict == mqttsession.Done:
			s.evictLater(connect.Client, result.Previous)
			return nil
		case err == nil && result.Verdict == mqttsession.Full:
			return errSessionsFull
		case delays.Wait(sc, s.h) != nil || sv.c.ended() != nil:
			return nil
		}
		// The ticket is gone, because the session has a new owner or because the client has connected again. A connection
		// that is already serving must never take the session from a later one.
		prepared, err := sv.prepare(sc, connect)
		switch {
		case err != nil:
		case prepared.Verdict == mqttsession.Unlogged:
			return nil
		case prepared.Verdict != mqttsession.Provisional:
			return errTakenOver
		case prepared.Previous == replaced:
			connect.Sequence = prepared.Ticket
		default:
			if refusal := sv.yieldTo(sc, prepared.Previous); refusal != nil {
				return refusal
			}
			connect.Sequence = prepared.Ticket
		}
	}
}

// yieldTo returns why the connection must end, now that the session's owner names another. A new owner may name one
// that the client has long left, because the commands of its later connections were lost in the move.
func (sv *saver) yieldTo(sc *host.Scope, other mqttsession.Holder) *mqttproto.Error {
	s := sv.c.s
	if other == (mqttsession.Holder{}) || s.owner.hasEnded(other.Broker) {
		return nil
	}
	until := s.h.Now().Add(evictWait)
	response, err := s.deps.Member.Call(sc, callsite.MQTTEvict, until, other.ID, s.tickets, []byte(sv.c.sessionKey))
	if err != nil { // going on could take the session from a later connection
		return mqttproto.Errorf(mqttproto.Unavailable, "the session has moved to another broker; connect again")
	}
	newest, err := mqttsession.DecodeResult(response)
	if err != nil {
		return unavailable(err)
	}
	if newest.Ticket > sv.ticket.Load() {
		return errTakenOver
	}
	return nil
}

// serveTicket takes the key of a session. Its Result has the saver.ticket of that client's newest connection to this
// broker, or 0 if there is none. A connection that still waits for its ticket counts as the latest of all.
func (s *Server) serveTicket(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var result mqttsession.Result
	if c := s.byClient[string(request)]; c != nil {
		result.Ticket = cmp.Or(c.saver.ticket.Load(), math.MaxInt64)
	}
	return result.Encode(), nil
}
