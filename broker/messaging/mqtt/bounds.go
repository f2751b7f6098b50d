package mqtt

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
)

// endQuery finds the end offsets of partitions, for any number of concurrent callers, with one query in flight. A fleet
// that subscribes at once would otherwise send each leader one request for every device.
//
// A caller that arrives during a query waits for the next one. The query in flight may have read its offsets before the
// call, and so could miss a record that was acknowledged in between. A task runs the queries while any caller waits.
type endQuery struct {
	hub        *hub
	partitions []int32

	mu                        host.Mutex // guards the fields below
	answered                  host.Cond
	wanted, started, finished uint64 // the numbers of the latest query that is needed, begun and answered
	running                   bool
	latest                    []routing.Result
	err                       error
}

func (q *endQuery) init(hub *hub, partitions ...int32) {
	q.hub, q.partitions = hub, partitions
	q.mu.Init(hub.s.h)
	q.answered.Init(hub.s.h, &q.mu)
}

// get returns offsets above every record that was acknowledged before the call.
func (q *endQuery) get(sc *host.Scope) ([]int64, error) {
	bounds, err := q.bounds(sc)
	return endsOf(bounds), err
}

func endsOf(bounds []routing.Result) []int64 {
	ends := make([]int64, len(bounds))
	for i := range bounds {
		ends[i] = bounds[i].End
	}
	return ends
}

// bounds is get with the start offsets and leader epochs. The caller must not change them.
func (q *endQuery) bounds(sc *host.Scope) ([]routing.Result, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	mine := q.started + 1
	q.wanted = mine
	if !q.running {
		q.running = true
		q.hub.s.h.Go(q.hub.scope, "broker.mqtt.ends", q.run)
	}
	for q.finished < mine {
		if err := q.answered.Wait(sc, 0); err != nil {
			return nil, fmt.Errorf("waiting for the leaders of the topics %s and %s: %w", MessageTopic, RetainedTopic, err)
		}
	}
	return q.latest, q.err
}

func (q *endQuery) run(sc *host.Scope) {
	deps := &q.hub.s.deps
	for more := true; more; {
		q.mu.Lock()
		q.started++
		q.mu.Unlock()
		ends := make([]routing.Result, len(q.partitions))
		err := deps.Gateway.Supervisor.Each(sc, len(ends), func(sc *host.Scope, i int) (err error) {
			ends[i], err = q.hub.s.router.Bounds(sc, q.hub.partition(q.partitions[i]))
			if err != nil {
				return err
			}
			return q.hub.epochs.observe(q.partitions[i], &ends[i])
		})
		if err == nil {
			err = sc.Err() // Each may not have asked them all
		}
		q.mu.Lock()
		q.latest, q.err, q.finished = ends, err, q.started
		more = q.wanted > q.finished
		q.running = more
		q.answered.Broadcast()
		q.mu.Unlock()
	}
}

// epochWatch notices when a log has lost records that this broker has already seen, so that new records will get the
// same offsets. The feeds' cursors would skip those new records, so it ends the hub and with it the connections
// (rule 96).
//
// Every task that reads a log or its bounds calls observe before it uses the result, so every offset that a feed has
// comes from a response that was checked.
type epochWatch struct {
	hub *hub

	// mu guards the latest leader epoch and the highest end offset that were seen in each log. Index 0 is the retained
	// log, and index 1+i is partition i of the message topic.
	mu     host.Mutex
	epochs []int32
	ends   []int64
}

func (w *epochWatch) init(h *hub) {
	w.hub, w.epochs, w.ends = h, slices.Repeat([]int32{-1}, int(1+h.partitions)), make([]int64, 1+h.partitions)
	w.mu.Init(h.s.h)
}

// observe checks a response from a partition's leader against what was seen before. If the log has lost records, it
// ends the hub. The sessions then store the earlier leader epoch, and move back to its end when they resume.
func (w *epochWatch) observe(partition int32, got *routing.Result) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	epoch, end := &w.epochs[1+partition], &w.ends[1+partition]
	if got.EndOf(*epoch) < *end {
		w.hub.cancel()
		return errTopicsChanged
	}
	if got.Epoch() >= *epoch || got.Epoch() < 0 {
		*epoch, *end = got.Epoch(), max(*end, got.End)
	}
	return nil
}

// origin returns the latest leader epoch that was seen in each log, which a session stores with its offsets. It returns
// nil until it has seen one.
func (w *epochWatch) origin() *mqttsession.Origin {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Max(w.epochs) < 0 {
		return nil
	}
	return &mqttsession.Origin{Retained: w.hub.layout.retained, Epochs: slices.Clone(w.epochs)}
}
