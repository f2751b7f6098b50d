package mqtt

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
)

const (
	// updateBytes limits the size of an Update, unless its first message alone is larger.
	updateBytes = 256 << 10
	// idleSaveInterval is how often a session saves cursors that have only passed the messages of others. It bounds
	// what the session reads again after a crash.
	idleSaveInterval = time.Minute
)

var errSessionsFull = mqttproto.Errorf(mqttproto.QuotaExceeded,
	"the broker that stores the session has no room for it, or for more of its user or tenant; "+
		"delete unused sessions, raise --memory or add brokers")

// saver keeps a connection's stored session up to date, by sending Update commands to the session's owner. It has one
// in flight, in a task that runs while any is queued, and the changes made meanwhile share the next.
//
// Updates are numbered, and durable is the latest that is stored. A packet that promises something about the session,
// such as a PUBREL or the PUBLISH of a QoS 2 delivery, waits in the sender until durable has reached its update. So a
// resumed session never contradicts what the client was told (rule 73). The first failure, such as a takeover by
// another connection, ends the connection, and no later update is sent. c.mu guards it.
type saver struct {
	c *conn
	// claimed says that a Connect may have been logged. The reading task alone uses it.
	claimed bool
	// stopRegistering is nil unless the connection was accepted provisionally. The reading task alone uses it.
	stopRegistering func()
	// ticket is the last that the connection has got before its CONNACK, or 0. Tickets rise, also from one owner to the
	// next, so it orders the connections of a client.
	ticket atomic.Uint64

	queue    []*update // not sent yet
	issued   uint64    // sequence of the newest update
	durable  uint64
	running  bool
	failure  *mqttproto.Error // after which nothing is sent
	dirty    bool             // deliveries were begun or completed since the last update
	savedAt  host.Time
	savedSum int64 // the sum of the cursors in the last update, to see whether any has moved
}

// update is an Update command on its way.
type update struct {
	sequence uint64
	changes  mqttsession.Changes
	bytes    int
	waiting  []*inbound // the messages of changes.Publish, which are acknowledged when it is durable
}

// connect makes the connection the holder of its session, and returns the session. That is nil if the connection needs
// no stored session, or is provisional (see provisional.go).
func (sv *saver) connect(sc *host.Scope, command *mqttsession.Command) (*mqttsession.Session, error) {
	c, s := sv.c, sv.c.s
	for delays := retryDelays(); ; {
		if c.ended() != nil {
			return nil, c.ended()
		}
		result, err := sv.tryConnect(sc, command)
		switch {
		case errors.Is(err, admin.ErrUnusable):
			return nil, err
		case errors.Is(err, replica.ErrUnknownOutcome) && sv.claimed && !isRepeatable(command):
			probe.Hit(probe.MQTTWillUnknown)
			return nil, err
		case err != nil:
		case result.Verdict == mqttsession.Full:
			return nil, errSessionsFull
		case result.Verdict == mqttsession.NoTicket:
			err = errors.New("another connection is taking the session")
		default:
			s.evictLater(c.sessionKey, result.Previous)
			return result.Session, nil
		}
		if delays.Wait(sc, s.h) != nil {
			return nil, err
		}
	}
}

func (sv *saver) tryConnect(sc *host.Scope, command *mqttsession.Command) (mqttsession.Result, error) {
	c, s := sv.c, sv.c.s
	if err := s.deps.Admin.EnsureInternalTopic(sc, SessionTopic); err != nil {
		return mqttsession.Result{}, err
	}
	prepared, err := sv.prepare(sc, command)
	provisional := prepared.Verdict == mqttsession.Provisional
	if err != nil || prepared.Verdict != mqttsession.Done && !provisional {
		return prepared, err
	}
	sv.ticket.Store(prepared.Ticket)
	if s.evict(sc, c.sessionKey, prepared.Previous) != nil {
		// Keep trying from now on. The response to Connect names that connection too, but may be lost.
		s.evictLater(c.sessionKey, prepared.Previous)
	}
	if c.ended() != nil {
		return prepared, c.ended()
	}
	window.Enter(s.h, window.MQTTPrepared)
	command.Sequence, sv.claimed = prepared.Ticket, true
	if provisional {
		sv.registerLater(*command, prepared.Previous)
		return mqttsession.Result{}, nil
	}
	return s.owner.call(sc, command)
}

// prepare asks the session's owner for the ticket of a Connect.
func (sv *saver) prepare(sc *host.Scope, connect *mqttsession.Command) (mqttsession.Result, error) {
	return sv.c.s.owner.call(sc, &mqttsession.Command{
		Kind: mqttsession.Prepare, Client: connect.Client, Holder: connect.Holder,
		Clean: !sv.c.persistent && connect.Will == nil,
	})
}

// next returns the queued update to which the caller adds a change of this many bytes, and starts the task that sends
// it if none runs. The update carries the feed's progress as of the moment when it is sent. c.mu is held.
func (sv *saver) next(bytes int) *update {
	last := len(sv.queue) - 1
	if last < 0 || bytes > 0 && sv.queue[last].bytes+bytes > updateBytes {
		sv.issued++
		sv.queue = append(sv.queue, &update{sequence: sv.issued})
		last++
	}
	if !sv.running {
		sv.running = true
		sv.c.s.spawn("broker.mqtt.save", func(*host.Scope) { sv.run() })
	}
	sv.queue[last].bytes += bytes
	return sv.queue[last]
}

// saveSubscriptions queues changes of the subscriptions, and returns the sequence that durable must reach for them to
// be stored. It returns 0 if there is nothing to store.
func (sv *saver) saveSubscriptions(changes *mqttsession.Changes) uint64 {
	size := changes.Size()
	if !sv.c.persistent || size == 0 {
		return 0
	}
	u := sv.next(size)
	u.changes.AddSubscriptions(changes)
	return u.sequence
}

// barrier queues an update, and returns the sequence that durable must reach for the current progress to be stored. It
// returns 0 for a session that is not persistent. c.mu is held.
func (sv *saver) barrier() uint64 {
	if !sv.c.persistent {
		return 0
	}
	return sv.next(0).sequence
}

func (sv *saver) saveProgress(now host.Time) {
	c := sv.c
	if !c.persistent || sv.running || c.feed.cursors == nil {
		return
	}
	if sv.dirty {
		sv.next(0)
	} else if longtimer.MQTTIdleSave.Passed(sv.c.s.h, now.Sub(sv.savedAt), idleSaveInterval) {
		sv.savedAt = now
		if sum(c.feed.progress().Next) != sv.savedSum {
			sv.next(0)
		}
	}
}

func sum(offsets []int64) (total int64) {
	for _, offset := range offsets {
		total += offset
	}
	return total
}

func (sv *saver) run() {
	c := sv.c
	for {
		u, command, failure := sv.take()
		if u == nil {
			return
		}
		if failure == nil {
			failure = sv.send(command)
		}
		c.mu.Lock()
		sv.failure = failure
		if failure == nil {
			sv.durable = u.sequence
			c.out.wake()
		} else {
			c.endLocked(failure)
		}
		for _, m := range u.waiting {
			c.in.complete(m, failure)
		}
		c.changed.Broadcast()
		c.mu.Unlock()
	}
}

// take removes the oldest update, and returns it with its command and any earlier failure. If the update is nil, the
// task must end.
func (sv *saver) take() (*update, *mqttsession.Command, *mqttproto.Error) {
	c := sv.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(sv.queue) == 0 {
		sv.queue, sv.running = nil, false
		c.changed.Broadcast()
		return nil, nil, nil
	}
	u := sv.queue[0]
	sv.queue[0] = nil
	sv.queue = sv.queue[1:]
	progress := c.feed.progress()
	if progress != nil {
		sv.dirty, sv.savedAt, sv.savedSum = false, c.s.h.Now(), sum(progress.Next)
	}
	return u, &mqttsession.Command{
		Kind: mqttsession.Update, Client: c.sessionKey, Holder: c.holder, Sequence: u.sequence, Changes: u.changes,
		Progress: progress,
	}, sv.failure
}

func (sv *saver) send(command *mqttsession.Command) *mqttproto.Error {
	result, err := sv.c.s.owner.call(sv.c.Scope, command)
	switch {
	case err != nil:
		return unavailable(err)
	case result.Verdict == mqttsession.Fenced:
		return errTakenOver
	case result.Verdict != mqttsession.Done:
		return errSessionsFull
	}
	window.Enter(sv.c.s.h, window.MQTTSaved)
	return nil
}

// disconnect gives up the session. It does not stop trying while the broker serves: nobody else would start the
// session's expiry or publish its will. The connection keeps its slot meanwhile, which bounds the number that wait.
func (sv *saver) disconnect(progress *mqttsession.Progress) {
	c, s := sv.c, sv.c.s
	if !sv.claimed {
		return
	}
	command := &mqttsession.Command{
		Kind: mqttsession.Disconnect, Client: c.sessionKey, Holder: c.holder, Clean: c.discardWill, Expiry: c.finalExpiry,
	}
	if c.finalExpiry > 0 {
		command.Progress = progress
	}
	task := failing.MQTTSessions.For("disconnect of " + c.sessionKey)
	defer task.Report(s.h.Log(), nil)
	for delays := retryDelays(); ; {
		result, err := s.owner.call(s.root(), command)
		if err == nil && result.Verdict != mqttsession.Full {
			return
		}
		if err == nil {
			command.Progress = nil // it exceeds an entry of the WAL
			err = errSessionsFull
		}
		task.Report(s.h.Log(), err)
		probe.Hit(probe.MQTTDisconnectRetried)
		if s.deps.Gateway.Supervisor.Draining() || delays.Wait(s.root(), s.h) != nil {
			return
		}
	}
}
