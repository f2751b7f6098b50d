//go:build integration && kafka

package zones

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	producerZone, consumerZone = "a", "b"
	abortEvery                 = 4
	largePadding               = 32 << 10
)

var libraries = flag.String("libraries", "java,librdkafka,franz-go,sarama", "the clients to run under faults")

// load runs an idempotent producer, a transactional one and a group for each library.
type load struct {
	*cluster
	histories []*history
	tasks     sync.WaitGroup
	padding   atomic.Int64
	payload   atomic.Int64 // bytes acknowledged plus bytes consumed
	faulty    atomic.Bool  // producers may get errors
}

func TestRoutedClientsStayExactUnderFaults(t *testing.T) {
	var j java
	if strings.Contains(*libraries, "java") {
		j = compileJava(t)
	}
	l := &load{cluster: startCluster(t, 2*len(zones), routed(settings{}))}
	for _, zone := range []string{producerZone, consumerZone} {
		l.awaitRoutes(l.client("zone="+zone), zone)
	}
	t.Cleanup(l.tasks.Wait)
	for _, lib := range []library{
		{"java", j.produce, j.consume},
		{"librdkafka", librdkafkaProducer, librdkafkaConsumer},
		{"franz-go", franzProducer, franzConsumer},
		{"sarama", saramaProducer, saramaConsumer},
	} {
		if strings.Contains(*libraries, lib.name) {
			l.start(lib)
		}
	}
	l.advance("the start", 1)
	check(t, l.measure())

	drain := func(id int) error { return l.Stop(t.Context(), id) }
	for _, zone := range []string{producerZone, consumerZone} {
		l.outage("an entry's kill", l.Kill, l.busiestEntry(zone))
		l.outage("an entry's drain", drain, l.busiestEntry(zone))
	}
	for _, zone := range []string{producerZone, consumerZone} {
		l.outage("the loss of zone "+zone, l.Kill, l.nodesIn(zone)...)
	}
	eventually(t, "the clients' return to their zones", l.measure)
}

func (l *load) start(lib library) {
	l.createTopic(l.client("admin"), lib.name)
	in := func(zone string) endpoint {
		return endpoint{servers: l.Bootstrap(), id: lib.name + ",zone=" + zone, topic: lib.name, group: lib.name}
	}
	plain, txn := &history{name: lib.name + "-idempotent"}, &history{name: lib.name + "-txn", transactional: true}
	l.histories = append(l.histories, plain, txn)
	l.tasks.Go(func() { l.keepProducing(lib, in(producerZone), plain) })
	l.tasks.Go(func() { l.keepProducing(lib, in(producerZone), txn) })
	l.tasks.Go(func() {
		l.report(lib.consume(l.t, in(consumerZone), func(at position, value string) {
			h := plain
			if strings.HasPrefix(value, txn.name) {
				h = txn
			}
			l.payload.Add(int64(len(value)))
			l.report(h.deliver(at, value))
		}))
	})
}

// report fails the test, unless its end has interrupted the client.
func (c *cluster) report(err error) {
	if err != nil && c.t.Context().Err() == nil {
		c.t.Error(err)
	}
}

// keepProducing replaces a producer that fails, as an application would, and does not repeat its round.
func (l *load) keepProducing(lib library, e endpoint, h *history) {
	if h.transactional {
		e.transactionalID = h.name
	}
	for l.t.Context().Err() == nil {
		p, err := lib.produce(l.t, e)
		for err == nil {
			err = cmp.Or(l.produceRound(p, h), l.t.Context().Err())
			time.Sleep(50 * time.Millisecond)
		}
		if l.faulty.Load() {
			l.t.Logf("%s restarts after: %v", h.name, err)
		} else {
			l.report(fmt.Errorf("%s failed without a fault: %w", h.name, err))
		}
		if p != nil {
			p.close()
		}
		time.Sleep(time.Second)
	}
}

func (l *load) produceRound(p *producer, h *history) error {
	number, records := h.next(int(l.padding.Load()))
	if h.transactional {
		h.end(number, aborted) // unless it gets as far as its commit
		if err := p.begin(); err != nil {
			return err
		}
	}
	if err := p.send(records); err != nil {
		return err
	}
	l.payload.Add(int64(len(records) * len(records[0].value)))
	if h.transactional {
		if number%abortEvery == 1 {
			return p.abort()
		}
		h.end(number, unknown)
		if err := p.commit(); err != nil {
			return err
		}
	}
	h.end(number, acknowledged)
	return nil
}

// advance waits until some new rounds of every producer have been consumed, and verifies all up to them.
func (l *load) advance(after string, rounds int) {
	from := map[*history]int{}
	for _, h := range l.histories {
		from[h] = h.length()
	}
	eventually(l.t, "progress after "+after, func() (err error) {
		for _, h := range l.histories {
			if len(h.completed(from[h])) < rounds {
				err = errors.Join(err, fmt.Errorf("%s has begun rounds %d to %d, and completed %v",
					h.name, from[h], h.length()-1, h.completed(0)))
			}
		}
		return err
	})
	for _, h := range l.histories {
		l.report(h.verify(slices.Max(h.completed(from[h]))))
	}
}

func (l *load) measure() error {
	before := l.payload.Load()
	m := l.during(func() {
		l.padding.Store(largePadding)
		l.advance("a change to large records", 3)
		l.padding.Store(0)
		l.advance("a change to small records", 1)
	})
	payload := float64(l.payload.Load() - before)
	if m.relayed() < payload/3 {
		return fmt.Errorf("too few of %.0f bytes were relayed: %v", payload, m)
	}
	return m.checkLocal(l.t, payload)
}

// outage requires progress without some nodes, and again after their restart.
func (l *load) outage(what string, end func(id int) error, nodes ...int) {
	l.faulty.Store(true)
	for _, id := range nodes {
		check(l.t, end(id))
	}
	l.advance(what, 1)
	for _, id := range nodes {
		check(l.t, l.Start(l.t.Context(), id))
	}
	zone := zoneOf(nodes[0])
	l.awaitRoutes(l.client("zone="+zone), zone)
	l.advance("the restart", 1)
}

func (l *load) nodesIn(zone string) []int {
	return slices.DeleteFunc(l.Running(), func(id int) bool { return zoneOf(id) != zone })
}

func (l *load) busiestEntry(zone string) int {
	tunnels := func(id int) float64 { return l.scrape(id)["routing_tunnels"] }
	entry := slices.MaxFunc(l.nodesIn(zone), func(a, b int) int { return cmp.Compare(tunnels(a), tunnels(b)) })
	if tunnels(entry) == 0 {
		l.t.Fatalf("no broker in zone %s has a tunnel", zone)
	}
	return entry
}
