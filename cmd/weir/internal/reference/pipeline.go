package reference

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	tunedBufferBytes = 128 * mib // buffer.memory, unless Options.Buffer is set
	inFlightMax      = 5         // max.in.flight.requests.per.connection
	requestBytes     = mib       // max.request.size
)

// pipeline is one connection of a producer, with several requests in flight. One task writes them, and another reads
// the responses. The reader also notices when a broker closes the idle connection, which is a failover hint.
type pipeline struct {
	producer *producer
	route    *route
	conn     conn
	flights  []flight  // oldest first
	retryAt  host.Time // nothing is sent before it
	broken   bool
}

// flight is a request without a response.
type flight struct {
	began       host.Time
	correlation int32
	records     map[int32]check.Value // by partition
	question    *question             // of a Metadata request, until it is answered
}

// runPipelines sends to one broker, on one connection after another, for as long as it leads partitions.
func (p *producer) runPipelines(sc *host.Scope, rt *route) {
	r := p.router
	for len(rt.partitions) > 0 && sc.Err() == nil {
		l := &pipeline{producer: p, route: rt, conn: conn{h: r.h, origin: r.origin}}
		l.write(sc)
		if l.conn.open != nil {
			_ = l.conn.open.Close() // not conn.close: the reader may still be using it
		}
		if l.broken {
			r.stale.Unpark()
			_ = r.h.Sleep(sc, retryBackoff) // the loop checks sc
		}
	}
}

func (l *pipeline) write(sc *host.Scope) {
	p, rt, h := l.producer, l.route, l.conn.h
	for sc.Err() == nil && !l.broken && (len(l.flights) > 0 || len(rt.partitions) > 0) {
		switch picked := l.pick(); {
		case rt.question != nil && len(l.flights) < inFlightMax:
			l.launch(flight{question: rt.takeQuestion()}, metadataRequest())
		case len(picked) == 0:
			_ = rt.wake[p.slot].Park(sc, 0) // the loop checks sc
		case h.Now() < l.retryAt:
			_ = h.Sleep(sc, l.retryAt.Sub(h.Now())) // likewise
		case h.Now() < picked[0].admitted.Add(p.linger) && float64(len(picked))*p.recordBytes < requestBytes:
			_ = rt.wake[p.slot].Park(sc, picked[0].admitted.Add(p.linger))
		case l.conn.open == nil:
			l.connect(sc)
		default:
			l.send(picked)
		}
	}
}

func (l *pipeline) connect(sc *host.Scope) {
	p, rt, h := l.producer, l.route, l.conn.h
	l.conn.addr = rt.addr
	rt.sent[p.slot] = h.Now()
	l.broken = l.conn.dial(sc) != nil
	rt.sent[p.slot] = 0
	if !l.broken {
		rt.setConnection(l.conn.open)
		l.watch()
		h.Go(sc, "responses", l.read)
	}
}

// sendable is a buffered record that can be sent now.
type sendable struct {
	*buffered
	as sequencing
}

// pick returns the records of the next request: the oldest that wait, one for each partition.
func (l *pipeline) pick() (picked []sendable) {
	if len(l.flights) == inFlightMax {
		return nil
	}
	p := l.producer
	ahead := map[int32]int32{} // by partition, the records in flight here; inFlightMax = nothing may follow
	for i := range p.buffer {
		b := &p.buffer[i]
		if p.router.leaders[b.partition] != l.route || ahead[b.partition] == inFlightMax {
			continue
		}
		as := p.next[b.partition]
		if b.via == l && as.sequence > 0 { // a broker accepts any first sequence, so the first batch travels alone
			ahead[b.partition]++
			continue
		}
		as.sequence += ahead[b.partition]
		ahead[b.partition] = inFlightMax
		if b.via == nil && !p.inFlightAfter(i) {
			picked = append(picked, sendable{b, as})
		}
		if float64(len(picked))*p.recordBytes >= requestBytes {
			break
		}
	}
	return picked
}

// inFlightAfter reports whether a later record of the same partition is in flight. A retry waits for its response.
func (p *producer) inFlightAfter(at int) bool {
	for _, b := range p.buffer[at+1:] {
		if b.partition == p.buffer[at].partition && b.via != nil {
			return true
		}
	}
	return false
}

func (l *pipeline) send(picked []sendable) {
	p, h := l.producer, l.conn.h
	f := flight{records: map[int32]check.Value{}}
	var batches []kmsg.ProduceRequestTopicPartition
	for _, b := range picked {
		records, err := p.encode(h, *b.buffered, b.as)
		if err != nil {
			p.router.fail(err)
		}
		batches = append(batches, kmsg.ProduceRequestTopicPartition{Partition: b.partition, Records: records})
		b.via, f.records[b.partition] = l, b.value
		p.history.sent(b.partition, b.value, b.as, h.Now())
	}
	l.launch(f, produceRequest(batches))
}

func (l *pipeline) launch(f flight, req kmsg.Request) {
	f.began = l.conn.h.Now()
	f.correlation = l.conn.wire.NextCorrelation()
	l.flights = append(l.flights, f)
	l.route.requests = len(l.flights)
	if len(l.flights) == 1 {
		l.watch()
	}
	_, _ = l.conn.open.Write(l.conn.wire.Frame(req)) // the reader gets the error too
}

// watch gives the reader the timeout of the oldest request in flight, or none.
func (l *pipeline) watch() {
	var began, deadline host.Time
	if len(l.flights) > 0 {
		began = l.flights[0].began
		deadline = began.Add(requestTimeout)
	}
	l.route.sent[l.producer.slot] = began
	l.conn.open.SetDeadlines(deadline, 0)
}

func (l *pipeline) read(*host.Scope) {
	in := bufio.NewReader(l.conn.open)
	for {
		_, err := in.Peek(1)
		if err != nil || len(l.flights) == 0 || l.receive(in) != nil {
			break
		}
		l.land()
	}
	l.broken = true
	for len(l.flights) > 0 {
		l.land()
	}
	l.route.setConnection(nil)
	l.route.wake[l.producer.slot].Unpark()
}

// land ends the oldest flight. Those of its records that are still in the buffer can be sent again.
func (l *pipeline) land() {
	p, f := l.producer, l.flights[0]
	l.flights = l.flights[1:]
	l.route.requests = len(l.flights)
	l.watch()
	if f.question != nil {
		f.question.answer(nil, errDisconnected)
	}
	for i := range p.buffer {
		b := &p.buffer[i]
		value, affected := f.records[b.partition]
		if b.value == value {
			b.via = nil
		}
		if affected {
			p.router.notify(p.slot, b.partition) // it may have another leader by now
		}
	}
	l.route.wake[p.slot].Unpark()
}

// receive reads and applies the response to the oldest flight. It returns only errors of the connection.
func (l *pipeline) receive(in io.Reader) error {
	p, f, h := l.producer, l.flights[0], l.conn.h
	if f.question != nil {
		resp := &kmsg.MetadataResponse{Version: metadataVersion}
		err := l.conn.wire.Receive(in, f.correlation, resp)
		l.flights[0].question = nil
		f.question.answer(resp, err)
		return err
	}
	resp := kmsg.ProduceResponse{Version: produceVersion}
	if err := l.conn.wire.Receive(in, f.correlation, &resp); err != nil {
		return err
	}
	switch err := p.settle(&resp, f.records, h.Now()); {
	case errors.Is(err, errRetry):
		l.retryAt = h.Now().Add(retryBackoff)
		p.router.stale.Unpark()
	case err != nil:
		p.router.fail(fmt.Errorf("%s: %w", l.conn.addr, err))
	}
	return nil
}
