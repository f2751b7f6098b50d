package mqtt

import (
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
)

// A connection with a clean session and no will stores nothing that its client relies on. In a cluster its Connect is
// logged only so that the client's next connection, on any broker, can close this one. So CONNACK does not wait for
// that write (rule 72).

// registerLater logs the Connect of a provisional connection in the background. replaced is the connection that it
// has taken over, if any.
func (sv *saver) registerLater(connect mqttsession.Command, replaced mqttsession.Holder) {
	c, s := sv.c, sv.c.s
	sc, cancel := s.root().Child(0)
	var ended host.Future[struct{}]
	ended.Init(s.h)
	// No Connect with a new ticket may follow the connection's Disconnect, so that has to wait for the task.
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

// register repeats a Connect until it is durable or sc ends. It returns why the connection must end instead.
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
