package bus

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/messaging/queueing/leader"
	"github.com/weirmq/weir/internal/host"
)

// The types of DeadLetters.Redrive.
type (
	Redrive  = leader.Redrive
	Redriven = leader.Redriven
)

// toSources stands in the log for a redrive without a destination.
const toSources = "the source queues"

// DeadLetters is a Client's view of dead letters. Convert the Client to obtain it.
type DeadLetters Client

// Redrive is queueing.Service.Redrive. It needs Read on the queue and Write on each destination, and counts as both
// receiving and sending.
func (d DeadLetters) Redrive(sc *host.Scope, want Redrive) (Redriven, error) {
	c := Client(d)
	want.Queue, want.To = c.stored(want.Queue), c.stored(want.To)
	done, err := d.step(sc, want)
	detail := fmt.Sprintf("%d messages to %s", done.Moved, cmp.Or(want.To, toSources))
	if done.Moved > 0 { // also if the step has failed since
		c.logChange("Redrive", want.Queue, detail, nil)
	} else if err != nil {
		c.logChange("Redrive", want.Queue, detail, err)
	}
	return done, err
}

// step is Redrive for stored names. It logs nothing, because a move task is logged when it starts.
func (d DeadLetters) step(sc *host.Scope, want Redrive) (Redriven, error) {
	c := Client(d)
	if err := c.beginRead(sc, "Redrive", Queue{Name: want.Queue}); err != nil {
		return Redriven{}, err
	}
	if err := c.beginWrite(sc); err != nil {
		return Redriven{}, err
	}
	done, err := c.service.Redrive(sc, want, redriveGuard{c})
	done.Refusal = c.hide(done.Refusal)
	return done, c.hide(err)
}

type redriveGuard struct{ c Client }

func (g redriveGuard) MayWrite(topic string) error { return g.c.authorize("Redrive", acl.Write, topic) }

func (g redriveGuard) Charge(bytes int) bool {
	g.c.charge(quota.Fetch, bytes)
	g.c.charge(quota.Produce, bytes)
	return g.c.client == nil || g.c.client.Overdrawn(quota.Fetch)+g.c.client.Overdrawn(quota.Produce) == 0
}
