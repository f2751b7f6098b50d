package mqtt

import (
	"github.com/weirmq/weir/broker/internal/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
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
		hasSuccessor := prepared.Previous != (mqttsession.Holder{}) && prepared.Previous != replaced
		switch {
		case err != nil:
		case prepared.Verdict == mqttsession.Unlogged:
			return nil
		case prepared.Verdict != mqttsession.Provisional || hasSuccessor:
			return errTakenOver
		default:
			connect.Sequence = prepared.Ticket
		}
	}
}
