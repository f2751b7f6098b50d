package smallworld

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/sim/internal/resident"
)

// allowance is what the event of a world may do to one application. The zero value allows nothing.
type allowance struct {
	harm  harm
	stall time.Duration
}

func (e event) allowanceOf(s Scenario) allowance {
	switch {
	case s.uses&e.touches == 0 && e.hints:
		return allowance{redirects, libraryBackoff}
	case s.uses&e.touches == 0:
		return allowance{}
	case s.connects&e.target != 0:
		return allowance{max(e.harm, e.harmConnected), max(e.stall, e.stallConnected)}
	}
	return allowance{e.harm, e.stall}
}

// judge returns the first promise that was broken to an application.
func judge(s Setup, e event, l *ledger) error {
	reconnects := 0 // of a routed client, after the event
	for i := l.judgedFrom; i < len(l.messages); i++ {
		j := judgement{Setup: s, event: e, l: l, m: l.messages[i], allowed: e.allowanceOf(l.Scenario)}
		if j.m.topic == frontTopic && e.touches&front == 0 { // only a failover hint or a busy connection delays it
			j.allowed.stall = min(j.allowed.stall, libraryBackoff)
		}
		// The first message after the event is over may still find a closed connection. Routes take longer to settle.
		isOver := i > 0 && l.messages[i-1].sentAt > l.eventAt.Add(e.duration())
		if isOver && !l.routed || i+1 == l.stopsAt {
			j.allowed = allowance{}
		}
		if isOver && len(j.m.troubles) > 0 {
			reconnects++
		}
		if reconnects > routedReconnectsMax {
			j.allowed.harm = 0
		}
		if err := errors.Join(j.checkTroubles(), j.checkTime(), j.checkDeliveries(), j.checkZones()); err != nil {
			return fmt.Errorf("message %d of the %s: %w\nIt was %s", i+1, l.name, err, j.m)
		}
	}
	return checkOrder(l)
}

// checkOrder requires that each topic delivers the messages of an idempotent producer in the order of their sending.
func checkOrder(l *ledger) error {
	ranks := map[int]int{} // by topic
	for i, m := range l.messages {
		if !l.exactlyOnce || i < l.judgedFrom || len(m.deliveries) == 0 {
			continue
		}
		if m.rank < ranks[m.topic] {
			return fmt.Errorf("message %d of the %s has overtaken an earlier one\nIt was %s", i+1, l.name, m)
		}
		ranks[m.topic] = m.rank
	}
	return nil
}

// judgement is that of one message.
type judgement struct {
	Setup
	event   event
	l       *ledger
	m       *message
	allowed allowance
}

func (t trouble) harm() harm {
	switch {
	case errors.Is(t.err, resident.ErrEvicted):
		return eviction
	case errors.Is(t.err, resident.ErrRedirected):
		return redirects
	case errors.Is(t.err, resident.ErrRefused):
		return refusals
	}
	return failures
}

func (j judgement) checkTroubles() error {
	allowed := j.allowed.harm
	if j.event.keepsConnections && !j.l.failsByClosing {
		allowed = min(allowed, refusals)
	}
	for _, t := range j.m.troubles {
		if t.harm() > allowed || t.at < j.l.eventAt {
			return errors.New(t.String())
		}
	}
	return nil
}

// checkTime requires a message's round trip to take its usual time, plus the stall if it has met the event.
func (j judgement) checkTime() error {
	l, m := j.l, j.m
	var stall time.Duration
	if left := l.eventAt.Add(j.event.duration()).Sub(m.sentAt); left > 0 {
		stall = min(j.allowed.stall, left)
	}
	if len(m.troubles) > 0 { // a client that was idle may find out only now
		stall = max(stall, moveStall)
	}
	isLeased := len(m.deliveries) > 0 && m.deliveries[0].at.Sub(m.sentAt) >= messageLease
	if isLeased && l.leases && j.mayLoseReceive() {
		stall += messageLease
	}
	bound := hopsTake + l.waits + time.Duration(l.writes)*j.writeTake() + stall
	if !m.isDone() && l.w.Now().Sub(m.sentAt) > bound {
		return fmt.Errorf("it has not made its round trip in %v, and may take %v", l.w.Now().Sub(m.sentAt), bound)
	}
	if took := m.doneAt().Sub(m.sentAt); m.isDone() && took > bound {
		return fmt.Errorf("its round trip took %v, and may take %v", took, bound)
	}
	return nil
}

// mayLoseReceive reports whether the event can have cut off the response to a receive of the message. A planned
// departure cannot.
func (j judgement) mayLoseReceive() bool {
	isAbrupt := j.allowed.harm == loss || j.allowed.harm >= refusals && j.event.silences
	return isAbrupt && j.metEvent()
}

// metEvent reports whether the message can have been in the broker or the call that the event has hit. A broker that is
// silent to the others may go on taking messages until it finds that out.
func (j judgement) metEvent() bool {
	until := j.l.eventAt + 1
	if j.event.silences {
		until = until.Add(j.allowed.stall)
	}
	return j.m.sentAt <= until
}

// checkDeliveries requires a cause for each repetition of a message, and that cause must concern this very message.
func (j judgement) checkDeliveries() error {
	l, m := j.l, j.m
	allowed := 1
	if !l.exactlyOnce {
		allowed += m.unsureSends
	}
	for _, d := range m.deliveries[min(1, len(m.deliveries)):] {
		if d.afterTrouble && !d.afterAcknowledgement {
			allowed++ // the consumer could not acknowledge it
		}
	}
	storedAt := m.acknowledgedAt.Add(l.forgets + j.writeTake())
	if j.allowed.harm == loss && l.forgets > 0 && storedAt >= l.eventAt && j.metEvent() {
		allowed++ // a broker knew of its progress, and had not stored that
	}
	if len(m.deliveries) > allowed {
		return fmt.Errorf("it was delivered %d times, and the event explains %d", len(m.deliveries), allowed)
	}
	return nil
}

func (j judgement) checkZones() error {
	hasEntry := !j.l.soleEntry || j.event.target != front
	if j.m.crossing != "" && j.allowed == (allowance{}) && hasEntry {
		return fmt.Errorf("it went to another zone, %s", j.m.crossing)
	}
	return nil
}

// checkAlarms requires a cause whenever a node sends its clients away or blames the network. It also tells whether
// some node has the problem that the event must be reported as.
func checkAlarms(c *cluster, e event, target *member) (reported bool, _ error) {
	for _, m := range c.members {
		if m.up == nil {
			continue
		}
		report := m.up.Health()
		reported = reported || report.Has(e.reported)
		for _, cause := range []health.Cause{health.Isolated, health.LinkFailed, health.PeerUnreachable} {
			if report.Has(cause) && !e.mayReport(cause, m == target) {
				return reported, fmt.Errorf("%s reports %+v without a cause", m.Name(), report.Problems)
			}
		}
	}
	return reported, nil
}
