package modelclient

import (
	"cmp"
	"fmt"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/model"
)

// runExactly requires the one result that each step has without faults. The ledger judges the steps too, and so
// finds what no slow server explains.
func (d *amqpDriver) runExactly(steps []model.Step) error {
	d.ledger.Tick = (model.OpsPerTick*quietsPerOp*d.Quiet + time.Second).Round(time.Second)
	var timedSince time.Duration // when the operation began that started the oldest pending TTL or delay
	timed := false
	depths := map[string]int{} // by queue
	for i := range steps {
		step := &steps[i]
		if !timed {
			timedSince = d.rules.Now()
		}
		if step.Op.Kind == model.Wait {
			if err := d.checkNothingEarly(step, depths, timedSince+d.ledger.Tick); err != nil {
				return err
			}
		}
		err := d.runStep(step)
		late := (timed || step.Timed) && step.Op.Kind != model.Wait && d.rules.Now()-timedSince >= d.ledger.Tick
		if late && (err == nil || SlownessExplains(err)) {
			return unserved("the operations outlasted a TTL or delay of %v (%v)", d.ledger.Tick, err)
		}
		if err != nil {
			return err
		}
		timed = step.Timed
		if step.Op.Kind == model.DeleteQueue {
			delete(depths, step.Op.Queue.Name)
		}
		for _, depth := range step.Depths {
			depths[depth.Queue] = depth.Messages
		}
	}
	return nil
}

// checkNothingEarly requires that nothing has happened yet, shortly before the first TTL or delay of a Wait is due.
func (d *amqpDriver) checkNothingEarly(wait *model.Step, depths map[string]int, due time.Duration) error {
	d.sleep(max(0, due-d.rules.Now()-d.ledger.Tick/4))
	var got model.AMQPResult
	if err := cmp.Or(d.awaitDeliveries(&got, 0), d.connect(0)); err != nil {
		return err
	}
	changed := len(got.Deliveries) > 0
	for _, depth := range wait.Depths {
		m, err := d.conns[0].call(wire.Method{ID: wire.QueueDeclare, Queue: depth.Queue, Passive: true})
		if err != nil {
			return err
		}
		changed = changed || int(m.Messages) != depths[depth.Queue]
	}
	switch left := due - d.rules.Now(); {
	case !changed:
		return nil
	case left <= 0:
		return unserved("the operations outlasted a TTL or delay of %v", d.ledger.Tick)
	default:
		// It may also be a late dead letter of an earlier step. The ledger finds a delayed message that is delivered early.
		return model.Inexact(fmt.Errorf("a message has moved %v before the end of its TTL or delay", left))
	}
}

func (d *amqpDriver) runStep(step *model.Step) error {
	op := &step.Op
	if err := d.connect(op.Client); err != nil {
		return err
	}
	d.note("%s at %s", model.Describe(*op), d.conns[op.Client].Addr)
	d.ledger.Begin(*op)
	var got model.AMQPResult
	var err error
	if op.Kind == model.Wait {
		d.sleep(time.Duration(step.Ticks) * (d.ledger.Tick + timerLateness))
	} else if got, err = d.perform(op); err != nil {
		return err
	}
	got.Deliveries, err = d.takeInbox(op.Client)
	if endsConnection(op) {
		d.drop(op.Client)
	}
	if err = cmp.Or(err, d.ledger.End(*op, got)); err != nil {
		return err
	}
	if err := d.awaitDeliveries(&got, len(step.Want.Deliveries)); err != nil {
		return err
	}
	if got, want := model.Describe(got), model.Describe(step.Want); got != want {
		return model.Inexact(fmt.Errorf("the last operation returned\n%s instead of\n%s", got, want))
	}
	return d.checkDepths(step.Depths)
}

// awaitDeliveries adds what arrives during one quiet period, or during more until there are n deliveries.
func (d *amqpDriver) awaitDeliveries(got *model.AMQPResult, n int) error {
	for until := d.Host.Now().Add(d.Patience); ; {
		d.sleep(d.Quiet)
		for client, c := range d.conns {
			if c == nil {
				continue
			}
			if err := d.poll(c); err != nil {
				return err
			}
			list, err := d.takeInbox(client)
			if err != nil {
				return err
			}
			got.Deliveries = append(got.Deliveries, list...)
		}
		if len(got.Deliveries) >= n || d.Host.Now() > until {
			model.Normalize(got.Deliveries)
			return nil
		}
	}
}

// checkDepths waits for each queue to have its number of messages.
func (d *amqpDriver) checkDepths(depths []model.Depth) error {
	const client = model.Clients - 1
	if err := d.connect(client); err != nil {
		return err
	}
	for until := d.Host.Now().Add(d.Patience); len(depths) > 0; {
		want := depths[0]
		m, err := d.conns[client].call(wire.Method{ID: wire.QueueDeclare, Queue: want.Queue, Passive: true})
		switch {
		case err != nil:
			return err
		case int(m.Messages) == want.Messages:
			depths = depths[1:]
		case d.Host.Now() > until:
			return model.Inexact(fmt.Errorf("%s has %d messages instead of %d", want.Queue, m.Messages, want.Messages))
		default:
			d.sleep(d.Quiet)
		}
	}
	return nil
}
