//go:build integration && kafka

package messaging

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

const defaultDeliveryLimit = 20

func TestDeliveryAgreesWithRabbitMQ(t *testing.T) {
	scripts := map[string]func(*history){}
	for _, kind := range []string{amqp.QueueTypeClassic, amqp.QueueTypeQuorum} {
		for name, script := range map[string]func(*amqpHistory){
			"random":   (*amqpHistory).random,
			"spread":   (*amqpHistory).spread,
			"prefetch": (*amqpHistory).prefetchPerConsumer,
			"poison":   (*amqpHistory).poison,
		} {
			scripts[kind+"-"+name] = func(h *history) {
				script(&amqpHistory{
					history: h, kind: kind, limit: defaultDeliveryLimit, admin: openAMQP(h.t, h.addr),
					returned: map[string]int64{},
				})
			}
		}
	}
	compareHistories(t, "amqp", startRabbitMQ(t), scripts)
}

func openAMQP(t testing.TB, addr string) *amqpChannel {
	ch, err := dialAMQP(addr)
	check(t, err)
	t.Cleanup(func() { _ = ch.conn.Close() })
	return ch
}

// amqpHistory is a queue, its workers and a consumer of its dead letters.
type amqpHistory struct {
	*history
	kind    string
	limit   int64
	admin   *amqpChannel
	workers []*worker
	dead    <-chan amqp.Delivery

	sent     int
	live     int              // not yet acknowledged, purged or seen as a dead letter
	returned map[string]int64 // the x-delivery-count of what was given back and not seen since
	events   []string         // since the last note
}

type worker struct {
	*amqp.Channel
	name       string
	prefetch   int // 0 without a consumer
	deliveries <-chan amqp.Delivery
	held       []amqp.Delivery
}

func (w *worker) credit() int { return max(0, w.prefetch-len(w.held)) }

func (h *amqpHistory) quorum() bool { return h.kind == amqp.QueueTypeQuorum }

func (h *amqpHistory) start(workers int, extra amqp.Table) {
	dead, err := h.admin.QueueDeclare(h.name+"-dead", true, false, false, false, nil)
	check(h.t, err)
	h.dead = h.subscribe(h.admin.Channel, dead.Name, "dead", true)
	args := amqp.Table{"x-queue-type": h.kind, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead.Name}
	maps.Copy(args, extra)
	_, err = h.admin.QueueDeclare(h.name, true, false, false, false, args)
	check(h.t, err)
	for i := range workers {
		h.workers = append(h.workers, &worker{Channel: h.channel(), name: fmt.Sprint("w", i)})
	}
}

func (h *amqpHistory) channel() *amqp.Channel {
	ch, err := h.admin.conn.Channel()
	check(h.t, err)
	return ch
}

func (h *amqpHistory) publish(count int) {
	check(h.t, h.admin.publishAll(h.t.Context(), h.name, count, func() []byte {
		h.sent++
		return fmt.Appendf(nil, "m%03d", h.sent)
	}))
	h.live += count
}

func (h *amqpHistory) consume(w *worker, prefetch int) {
	check(h.t, w.Qos(prefetch, 0, false))
	w.deliveries = h.subscribe(w.Channel, h.name, w.name, false)
	w.prefetch = prefetch
}

func (h *amqpHistory) get(w *worker) bool {
	d, found, err := w.Get(h.name, false)
	check(h.t, err)
	if found {
		h.hold(w, d)
	}
	return found
}

func (h *amqpHistory) hold(w *worker, d amqp.Delivery) {
	w.held = append(w.held, d)
	delete(h.returned, string(d.Body))
	event := fmt.Sprintf("%s gets %s", w.name, d.Body)
	if !h.quorum() {
		event += fmt.Sprint(" tag=", d.DeliveryTag)
	}
	if d.Redelivered {
		event += fmt.Sprint(" again count=", d.Headers["x-delivery-count"])
	}
	h.events = append(h.events, event)
}

// subscribe buffers the deliveries, so that the channel's length shows how many have arrived.
func (h *amqpHistory) subscribe(ch *amqp.Channel, queue, consumer string, autoAck bool) <-chan amqp.Delivery {
	deliveries, err := ch.Consume(queue, consumer, autoAck, false, false, false, nil)
	check(h.t, err)
	arrived := make(chan amqp.Delivery, 256)
	go func() {
		for d := range deliveries {
			arrived <- d
		}
	}()
	return arrived
}

// rest waits until every message is accounted for and none waits beside an idle consumer. It returns how many wait.
func (h *amqpHistory) rest(step string) (ready int) {
	var held, credit int
	if !eventually(func() bool {
		for range len(h.dead) {
			d := <-h.dead
			h.live--
			delete(h.returned, string(d.Body))
			h.events = append(h.events, fmt.Sprintf("%s dies: %v", d.Body, d.Headers["x-first-death-reason"]))
		}
		held, credit = 0, 0
		for _, w := range h.workers {
			for range len(w.deliveries) {
				h.hold(w, <-w.deliveries)
			}
			held += len(w.held)
			credit += w.credit()
		}
		queue, err := h.admin.QueueDeclarePassive(h.name, true, false, false, false, nil)
		check(h.t, err)
		ready = queue.Messages
		dying := slices.Contains(slices.Collect(maps.Values(h.returned)), h.limit) // it may still count as ready
		return ready+held == h.live && min(ready, credit) == 0 && !dying
	}) {
		h.t.Fatalf("stuck after %s: of %d messages %d are ready and %d held; consumers have room for %d; %q",
			step, h.live, ready, held, credit, h.events)
	}
	return ready
}

// noteStep notes what a step of w caused. A quorum queue delivers returned messages first but in no promised order, so
// w takes them all back.
func (h *amqpHistory) noteStep(w *worker, step string) {
	ready := h.rest(step)
	for h.quorum() && len(h.returned) > 0 && h.get(w) {
		ready = h.rest(step)
	}
	slices.Sort(h.events)
	h.notef("%s %s: %q, %d ready", w.name, step, h.events, ready)
	h.events = nil
}

// random uses up the credit of all workers but the one that acts, since nothing fixes which of two gets a message.
func (h *amqpHistory) random() {
	args := amqp.Table{}
	if h.quorum() {
		h.limit = 1 + h.Int64N(3)
		args["x-delivery-limit"] = h.limit
	}
	h.start(2+h.IntN(3), args)
	w := h.workers[0]
	for range randomSteps {
		next := h.workers[h.IntN(len(h.workers))]
		if next != w && w.credit() > 0 {
			h.publish(w.credit() + h.IntN(8))
			h.noteStep(w, "is filled")
		}
		w = next
		h.noteStep(w, h.step(w))
	}
}

func (h *amqpHistory) step(w *worker) string {
	switch roll := h.IntN(20); {
	case roll < 12 && len(w.held) > 0:
		return h.settle(w)
	case roll < 14 && len(w.held) == 0 && w.prefetch == 0:
		h.consume(w, 1+h.IntN(5))
		return fmt.Sprint("consumes with prefetch ", w.prefetch)
	case roll < 17 && w.prefetch == 0:
		h.get(w)
		return "calls get"
	case roll == 16:
		check(h.t, w.Cancel(w.name, false))
		w.prefetch = 0
		return "cancels"
	case roll == 17 || roll == 18:
		h.giveBack(w.held)
		check(h.t, w.Close())
		*w = worker{Channel: h.channel(), name: w.name}
		return "closes"
	case roll == 19:
		purged, err := w.QueuePurge(h.name, false)
		check(h.t, err)
		h.live -= purged
		return fmt.Sprint("purges ", purged)
	default:
		h.publish(1 + h.IntN(8))
		return "publishes"
	}
}

func (h *amqpHistory) giveBack(deliveries []amqp.Delivery) {
	for _, d := range deliveries {
		h.returned[string(d.Body)], _ = d.Headers["x-delivery-count"].(int64) // a first delivery may have none
	}
}

// settle picks by body, and in a quorum queue one message or all, so that the order of redeliveries does not matter.
func (h *amqpHistory) settle(w *worker) string {
	byBody := slices.SortedFunc(slices.Values(w.held), func(a, b amqp.Delivery) int {
		return bytes.Compare(a.Body, b.Body)
	})
	tag := byBody[h.IntN(len(byBody))].DeliveryTag
	multiple := h.IntN(3) == 0
	if multiple && h.quorum() {
		tag = w.held[len(w.held)-1].DeliveryTag
	}
	covered := func(d amqp.Delivery) bool { return d.DeliveryTag == tag || (multiple && d.DeliveryTag < tag) }
	w.held = slices.DeleteFunc(w.held, covered)
	settled := slices.DeleteFunc(byBody, func(d amqp.Delivery) bool { return !covered(d) })
	what := fmt.Sprintf("%d from %s", len(settled), settled[0].Body)
	switch h.IntN(5) {
	case 0, 1:
		check(h.t, w.Ack(tag, multiple))
		h.live -= len(settled)
		return "acks " + what
	case 2:
		check(h.t, w.Nack(tag, multiple, false))
		return "rejects " + what
	default:
		check(h.t, w.Nack(tag, multiple, true))
		h.giveBack(settled)
		return "requeues " + what
	}
}

func (h *amqpHistory) noteShares(burst int) {
	h.publish(burst)
	h.rest("a burst")
	var shares []int
	for _, w := range h.workers {
		shares = append(shares, len(w.held))
	}
	h.notef("after a burst of %d the workers hold %v", burst, shares)
}

// spread has idle workers that could each take everything.
func (h *amqpHistory) spread() {
	h.start(2+h.IntN(4), nil)
	for _, w := range h.workers {
		h.consume(w, 200)
	}
	for range 3 {
		h.noteShares(len(h.workers) * (1 + h.IntN(10)))
	}
}

func (h *amqpHistory) prefetchPerConsumer() {
	h.start(2+h.IntN(2), nil)
	for _, w := range h.workers {
		w.Channel = h.workers[0].Channel
		h.consume(w, 1+h.IntN(10))
	}
	h.noteShares(40)
}

// poison requeues the first message more often than a quorum queue's default limit allows.
func (h *amqpHistory) poison() {
	h.start(1, nil)
	w := h.workers[0]
	h.publish(2 + h.IntN(5))
	h.consume(w, 1)
	h.noteStep(w, "consumes")
	for range defaultDeliveryLimit + 3 {
		check(h.t, w.held[0].Reject(true))
		h.giveBack(w.held)
		w.held = nil
		h.noteStep(w, "requeues")
	}
}
