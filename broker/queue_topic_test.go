package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata/metadatapb"
)

func TestQueueDeclarations(t *testing.T) {
	q := newQueues(t, 2)
	q.do(q.via, func(c *wire) { c.topic("plain", 1) })
	long := "a name/" + strings.Repeat("x", 300)
	set := bus.DefaultSettings()
	set.Tags, set.Attributes = map[string]string{"team": "<é>"}, map[string]string{"k": "v"}
	declare := func(name string, set bus.Settings) (info bus.Info, created bool, err error) {
		q.via = q.other(q.via)
		_ = q.try(func(c bus.Client, sc *host.Scope) error {
			info, created, err = c.Declare(sc, name, set)
			return err
		})
		return info, created, err
	}
	for _, name := range []string{wireTopic, long, "a.fifo"} {
		first, created, err := declare(name, set)
		require.NoError(t, err)
		require.True(t, created)
		require.Equal(t, set, first.Settings)
		again, created, err := declare(name, set)
		require.NoError(t, err)
		require.False(t, created)
		require.Equal(t, first, again)
	}
	other := set
	other.Lease++
	other.Wait = time.Second
	for name, want := range map[string]error{
		wireTopic: bus.ErrConflict, "plain": bus.ErrConflict, "": bus.ErrInvalid,
		"__delay": bus.ErrInvalid, "__share_group_state": bus.ErrInvalid, "__consumer_offsets": bus.ErrInvalid,
		"mqtt": bus.ErrInvalid, "mqtt_retained": bus.ErrInvalid,
	} {
		_, _, err := declare(name, other)
		require.ErrorIs(t, err, want, name)
	}
	list := get(q, func(c bus.Client, sc *host.Scope) ([]bus.Info, error) { return c.List(sc, "a") })
	require.Len(t, list, 2)
	require.Equal(t, long, list[0].Name)

	for name, want := range map[string]error{long: nil, "plain": bus.ErrInvalid, "none": bus.ErrNotFound} {
		require.ErrorIs(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, name) }), want)
	}
}

func TestKafkaCannotChangeAQueue(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, func(s *bus.Settings) { s.FIFO = true })
	describe := func(c bus.Client, sc *host.Scope) (bus.Info, error) { return c.Describe(sc, wireTopic) }
	before := get(q, describe)
	var codes []int16
	q.do(q.via, func(c *wire) {
		for _, change := range []configChange{
			setting("queue.settings", "{}"), {Name: "queue.settings", Op: 1}, {Name: "retention.ms", Op: 1},
			setting("retention.ms", "1"), setting("cleanup.policy", "compact"), setting("segment.ms", "5"),
		} {
			codes = append(codes, c.altered(alterOf(change)).ErrorCode)
		}
		codes = append(codes, c.grown())
	})
	require.Equal(t, []int16{40, 40, 40, 40, 40, 0, 37}, codes)
	require.Equal(t, before, get(q, describe))
}

func TestAKafkaTopicIsConsumedAsAQueueAndKeepsItsRecords(t *testing.T) {
	q := newQueues(t, 1)
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 12) })
	q.leads(q.owner(), 0)
	q.do(q.owner(), func(c *wire) {
		w := c.newTxnWriter("writer")
		for _, outcome := range []string{"aborted", "committed"} {
			w.write(c, outcome)
			w.end(c, outcome == "committed")
		}
		c.produced(produceOf(c.build(batch.Gzip, batch.Record{Value: []byte("compressed")})))
		w.write(c, "open")
	})
	q.revive(q.add())
	q.revive(q.add())
	for n := range int32(8) {
		v, to := q.partition(wireTopic, n), 2+n%2
		move := &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &to}
		require.Zero(t, q.propose(q.via, move).GetRefusal())
	}
	want := []string{"committed", "compressed"}
	for i := range 50 {
		if body := fmt.Sprint(i, "=v"); q.sendBodies(body)[0].Partition != 0 { // there it is behind the open transaction
			want = append(want, body)
		}
	}
	require.ElementsMatch(t, want, bodiesOf(q.drain(time.Second)))

	var got []bus.Delivery
	q.poll(q.queue, time.Minute, &got)
	q.pass(time.Second)
	q.sendBodies(want[2])
	q.until(time.Second, "the poll returns", func() bool { return len(got) == 1 })
	q.purge()
	q.pass(100 * time.Second)
	require.Zero(t, q.loaded())
	for n := range int32(12) {
		require.Zero(t, q.partition(wireTopic, n).LogStart)
	}
}

func TestFilteredQueueGroups(t *testing.T) {
	q := newQueues(t, 2)
	for _, m := range q.members {
		m.b.Bus().RegisterFilter("prefix", func(prefix string) (bus.Matcher, error) {
			return bus.MatchFunc(func(r *batch.Record) bool { return bytes.HasPrefix(r.Key, []byte(prefix)) }), nil
		})
	}
	q.do(q.via, func(c *wire) { c.topic(wireTopic, 4) })
	q.sendBodies("a=before")
	group := func(prefix string, keep time.Duration) bus.Queue {
		g := bus.Queue{Name: wireTopic, Group: "workers", Filter: bus.Filter{Kind: "prefix", Expression: prefix}}
		require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, g, keep) }))
		return g
	}
	deleted, expires := group("a", 0), group("b", 30*time.Second)
	q.sendBodies("a1=x", "b1=x", "c=x", "a2=x", "b2=x")
	q.queue = group("a", 0)
	require.ElementsMatch(t, []string{"a1=x", "a2=x"}, bodiesOf(q.drain(0)))
	q.queue = expires
	require.ElementsMatch(t, []string{"b1=x", "b2=x"}, bodiesOf(q.drain(0)))

	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error { return c.DeleteGroup(sc, deleted) }))
	q.pass(time.Minute)
	q.sendBodies("a=late", "b=late")
	for _, g := range []bus.Queue{deleted, expires} {
		require.ErrorIs(t, q.try(func(c bus.Client, sc *host.Scope) error {
			_, err := c.Receive(sc, g, bus.Receive{Max: 1})
			return err
		}), bus.ErrNotFound)
	}
}

func TestAnExchangeCopiesToItsQueuesThroughAnyBroker(t *testing.T) {
	q := newQueues(t, 2)
	names := []string{"all", "deleted", "tagged"}
	for _, name := range names {
		q.declare(name, nil)
	}
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
		_, _, err := c.DeclareExchange(sc, "news", nil)
		for _, name := range names {
			_, bindErr := c.Bind(sc, "news", bus.Binding{Name: name, Queue: name, Key: name})
			err = errors.Join(err, bindErr)
		}
		return errors.Join(err, c.Delete(sc, "deleted"))
	}))
	q.declare("deleted", nil)
	q.via = q.other(q.via)
	require.NoError(t, q.try(func(c bus.Client, sc *host.Scope) error {
		return c.Publish(sc, "news", func(b *bus.Binding) (bus.Message, bool) {
			return bus.Message{Body: []byte("for " + b.Name)}, b.Key != "tagged"
		})
	}))
	for i, want := range [][]string{{"for all"}, {"for deleted"}, nil} {
		require.Equal(t, want, bodiesOf(q.receiveFrom(bus.Queue{Name: names[i]}, 10, 0, 0)))
	}
	require.ErrorIs(t, q.try(func(c bus.Client, sc *host.Scope) error {
		_, err := c.Bind(sc, "news", bus.Binding{Name: "all", Queue: "tagged"})
		return err
	}), bus.ErrConflict)
	left := get(q, func(c bus.Client, sc *host.Scope) (bus.Exchange, error) {
		if err := c.Unbind(sc, "news", "all"); err != nil {
			return bus.Exchange{}, err
		}
		return c.DescribeExchange(sc, "news")
	})
	require.Len(t, left.Bindings, 2)
}

func TestQueuesNeedTheirFeatureLevel(t *testing.T) {
	r := newCluster(t, 1)
	q := &queues{cluster: r, via: r.broker(1)}
	err := q.try(func(c bus.Client, sc *host.Scope) error {
		_, _, err := c.Declare(sc, wireTopic, bus.DefaultSettings())
		return err
	})
	require.ErrorIs(t, err, bus.ErrUnavailable)
	require.ErrorContains(t, err, "weir cluster upgrade")
}

func TestQueueCallsNeedTheirACLs(t *testing.T) {
	q := queuesOn(aclCluster(t, enforcing))
	q.declare("dead", nil)
	set := bus.DefaultSettings()
	set.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1}
	for i, call := range []struct {
		needs string
		do    func(bus.Client, *host.Scope) error
	}{
		{"CREATE TOPIC orders,WRITE TOPIC dead", func(c bus.Client, sc *host.Scope) error {
			_, _, err := c.Declare(sc, wireTopic, set)
			return err
		}},
		{"WRITE TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return errorOf(c.Send(sc, wireTopic, messages("a")))
		}},
		{"READ TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return errorOf(c.Receive(sc, q.queue, bus.Receive{Max: 1}))
		}},
		{"READ TOPIC orders", func(c bus.Client, sc *host.Scope) error { return errorOf(c.Settle(sc, q.queue, nil)) }},
		{"ALTER_CONFIGS TOPIC orders,READ TOPIC orders,WRITE TOPIC dead", func(c bus.Client, sc *host.Scope) error {
			return errorOf(c.Alter(sc, wireTopic, func(s *bus.Settings) error { s.DeadLetter.MaxReceives++; return nil }))
		}},
		{"CREATE TOPIC exchange:x", func(c bus.Client, sc *host.Scope) error {
			_, _, err := c.DeclareExchange(sc, "x", nil)
			return err
		}},
		{"READ TOPIC exchange:x,WRITE TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return errorOf(c.Bind(sc, "x", bus.Binding{Name: "b", Queue: wireTopic}))
		}},
		{"WRITE TOPIC exchange:x", func(c bus.Client, sc *host.Scope) error {
			return c.Publish(sc, "x", func(*bus.Binding) (bus.Message, bool) { return bus.Message{}, true })
		}},
		{"DELETE TOPIC orders", func(c bus.Client, sc *host.Scope) error { return c.Purge(sc, q.queue) }},
		{"DELETE TOPIC orders", func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, wireTopic) }},
	} {
		q.user = fmt.Sprint("user", i)
		for need := range strings.SplitSeq(call.needs, ",") {
			require.ErrorIs(t, q.try(call.do), bus.ErrDenied, "call %d without %s", i, need)
			q.do(q.via, func(c *wire) { c.allow(q.user + " " + need) })
		}
		require.NoError(t, q.try(call.do), "call %d", i)
	}
	require.Empty(t, get(q, func(c bus.Client, sc *host.Scope) ([]bus.Info, error) { return c.List(sc, "") }))
}

func errorOf[T any](_ T, err error) error { return err }

func TestQueuesAreReportedOnceAsLag(t *testing.T) {
	q := newQueues(t, 3)
	q.declare(wireTopic, nil)
	q.sendBodies("a", "b", "c")
	lags := func() (all []broker.GroupLag) {
		for _, m := range q.members {
			require.NoError(t, q.w.Do(m.m, func(_ host.Host, sc *host.Scope) error {
				all = append(all, m.b.ConsumerLag(sc)...)
				return nil
			}))
		}
		return all
	}
	want := broker.GroupLag{Group: wireTopic, Type: "queue", Topic: wireTopic, Lag: 3, MaxLag: 3, Partitions: 1}
	require.Equal(t, []broker.GroupLag{want}, lags())
	q.accept(q.receive(2, time.Hour, "a", "b")[1])
	want.Lag, want.MaxLag = 2, 2
	require.Equal(t, []broker.GroupLag{want}, lags())
}
