package queueing_test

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
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func TestQueueDeclarations(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic("plain", 1) })
	long := "a name/" + strings.Repeat("x", 300)
	set := bus.DefaultSettings()
	set.Tags, set.Attributes = map[string]string{"team": "<é>"}, map[string]string{"k": "v"}
	declare := func(name string, set bus.Settings) (info bus.Info, created bool, err error) {
		q.Via = q.Other(q.Via)
		_ = q.Try(func(c bus.Client, sc *host.Scope) error {
			info, created, err = c.Declare(sc, name, set)
			return err
		})
		return info, created, err
	}
	for _, name := range []string{testrig.Topic, long, "a.fifo"} {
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
		testrig.Topic: bus.ErrConflict, "plain": bus.ErrConflict, "": bus.ErrInvalid,
		"__delay": bus.ErrInvalid, "__share_group_state": bus.ErrInvalid, "__consumer_offsets": bus.ErrInvalid,
		"mqtt": bus.ErrInvalid, "mqtt_retained": bus.ErrInvalid,
	} {
		_, _, err := declare(name, other)
		require.ErrorIs(t, err, want, name)
	}
	list := testrig.Get(q, func(c bus.Client, sc *host.Scope) ([]bus.Info, error) { return c.List(sc, "a") })
	require.Len(t, list, 2)
	require.Equal(t, long, list[0].Name)

	for name, want := range map[string]error{long: nil, "plain": bus.ErrInvalid, "none": bus.ErrNotFound} {
		require.ErrorIs(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, name) }), want)
	}
}

func TestKafkaCannotChangeAQueue(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.FIFO = true })
	describe := func(c bus.Client, sc *host.Scope) (bus.Info, error) { return c.Describe(sc, testrig.Topic) }
	before := testrig.Get(q, describe)
	var codes []int16
	q.Do(q.Via, func(c *testrig.Client) {
		for _, change := range []testrig.ConfigChange{
			testrig.Setting("queue.settings", "{}"), {Name: "queue.settings", Op: 1}, {Name: "retention.ms", Op: 1},
			testrig.Setting("retention.ms", "1"), testrig.Setting("cleanup.policy", "compact"),
			testrig.Setting("segment.ms", "5"),
		} {
			codes = append(codes, c.Alter(testrig.AlterOf(change)).ErrorCode)
		}
		codes = append(codes, c.AddPartitions())
	})
	require.Equal(t, []int16{40, 40, 40, 40, 40, 0, 37}, codes)
	require.Equal(t, before, testrig.Get(q, describe))
}

func TestFilteredQueueGroups(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	for _, m := range q.Nodes {
		m.Bus().RegisterFilter("prefix", func(prefix string) (bus.Matcher, error) {
			return bus.MatchFunc(func(r *batch.Record) bool { return bytes.HasPrefix(r.Key, []byte(prefix)) }), nil
		})
	}
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 4) })
	q.SendBodies("a=before")
	group := func(prefix string, keep time.Duration) bus.Queue {
		g := bus.Queue{Name: testrig.Topic, Group: "workers", Filter: bus.Filter{Kind: "prefix", Expression: prefix}}
		require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.CreateGroup(sc, g, keep) }))
		return g
	}
	deleted, expires := group("a", 0), group("b", 30*time.Second)
	q.SendBodies("a1=x", "b1=x", "c=x", "a2=x", "b2=x")
	q.Queue = group("a", 0)
	require.ElementsMatch(t, []string{"a1=x", "a2=x"}, testrig.BodiesOf(q.Drain(0)))
	q.Queue = expires
	require.ElementsMatch(t, []string{"b1=x", "b2=x"}, testrig.BodiesOf(q.Drain(0)))

	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error { return c.DeleteGroup(sc, deleted) }))
	q.Pass(time.Minute)
	q.SendBodies("a=late", "b=late")
	for _, g := range []bus.Queue{deleted, expires} {
		require.ErrorIs(t, q.Try(func(c bus.Client, sc *host.Scope) error {
			_, err := c.Receive(sc, g, bus.Receive{Max: 1})
			return err
		}), bus.ErrNotFound)
	}
}

func TestAnExchangeCopiesToItsQueuesThroughAnyBroker(t *testing.T) {
	q := testrig.NewQueueCluster(t, 2)
	names := []string{"all", "deleted", "tagged"}
	for _, name := range names {
		q.Declare(name, nil)
	}
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		_, _, err := c.DeclareExchange(sc, "news", nil)
		for _, name := range names {
			_, bindErr := c.Bind(sc, "news", bus.Binding{Name: name, Queue: name, Key: name})
			err = errors.Join(err, bindErr)
		}
		return errors.Join(err, c.Delete(sc, "deleted"))
	}))
	q.Declare("deleted", nil)
	q.Via = q.Other(q.Via)
	require.NoError(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		return c.Publish(sc, "news", func(b *bus.Binding) (bus.Message, bool) {
			return bus.Message{Body: []byte("for " + b.Name)}, b.Key != "tagged"
		})
	}))
	for i, want := range [][]string{{"for all"}, {"for deleted"}, nil} {
		require.Equal(t, want, testrig.BodiesOf(q.ReceiveFrom(bus.Queue{Name: names[i]}, 10, 0, 0)))
	}
	require.ErrorIs(t, q.Try(func(c bus.Client, sc *host.Scope) error {
		_, err := c.Bind(sc, "news", bus.Binding{Name: "all", Queue: "tagged"})
		return err
	}), bus.ErrConflict)
	left := testrig.Get(q, func(c bus.Client, sc *host.Scope) (bus.Exchange, error) {
		if err := c.Unbind(sc, "news", "all"); err != nil {
			return bus.Exchange{}, err
		}
		return c.DescribeExchange(sc, "news")
	})
	require.Len(t, left.Bindings, 2)
}

func TestQueueCallsNeedTheirACLs(t *testing.T) {
	q := newEnforcingCluster(t)
	q.Declare("dead", nil)
	set := bus.DefaultSettings()
	set.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1}
	for i, call := range []struct {
		needs string
		do    func(bus.Client, *host.Scope) error
	}{
		{"CREATE TOPIC orders,WRITE TOPIC dead", func(c bus.Client, sc *host.Scope) error {
			_, _, err := c.Declare(sc, testrig.Topic, set)
			return err
		}},
		{"WRITE TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Send(sc, testrig.Topic, testrig.Messages("a")))
		}},
		{"READ TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Receive(sc, q.Queue, bus.Receive{Max: 1}))
		}},
		{"READ TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Settle(sc, q.Queue, nil))
		}},
		{"ALTER_CONFIGS TOPIC orders,READ TOPIC orders,WRITE TOPIC dead", func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Alter(sc, testrig.Topic, func(s *bus.Settings) error {
				s.DeadLetter.MaxReceives++
				return nil
			}))
		}},
		{"CREATE TOPIC exchange:x", func(c bus.Client, sc *host.Scope) error {
			_, _, err := c.DeclareExchange(sc, "x", nil)
			return err
		}},
		{"READ TOPIC exchange:x,WRITE TOPIC orders", func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Bind(sc, "x", bus.Binding{Name: "b", Queue: testrig.Topic}))
		}},
		{"WRITE TOPIC exchange:x", func(c bus.Client, sc *host.Scope) error {
			return c.Publish(sc, "x", func(*bus.Binding) (bus.Message, bool) { return bus.Message{}, true })
		}},
		{"DELETE TOPIC orders", func(c bus.Client, sc *host.Scope) error { return c.Purge(sc, q.Queue) }},
		{"DELETE TOPIC orders", func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, testrig.Topic) }},
	} {
		q.User = fmt.Sprint("user", i)
		for need := range strings.SplitSeq(call.needs, ",") {
			require.ErrorIs(t, q.Try(call.do), bus.ErrDenied, "call %d without %s", i, need)
			q.Do(q.Via, func(c *testrig.Client) { c.Allow(q.User + " " + need) })
		}
		require.NoError(t, q.Try(call.do), "call %d", i)
	}
	require.Empty(t, testrig.Get(q, func(c bus.Client, sc *host.Scope) ([]bus.Info, error) { return c.List(sc, "") }))
}

func TestQueuesAreReportedOnceAsLag(t *testing.T) {
	q := testrig.NewQueueCluster(t, 3)
	q.Declare(testrig.Topic, nil)
	q.SendBodies("a", "b", "c")
	lags := func() (all []broker.GroupLag) {
		for _, m := range q.Nodes {
			require.NoError(t, q.World.Do(m.Machine, func(_ host.Host, sc *host.Scope) error {
				all = append(all, m.Broker.ConsumerLag(sc)...)
				return nil
			}))
		}
		return all
	}
	want := broker.GroupLag{Group: testrig.Topic, Type: "queue", Topic: testrig.Topic, Lag: 3, MaxLag: 3, Partitions: 1}
	require.Equal(t, []broker.GroupLag{want}, lags())
	q.Accept(q.Receive(2, time.Hour, "a", "b")[1])
	want.Lag, want.MaxLag, want.Progress = 2, 2, 1
	require.Equal(t, []broker.GroupLag{want}, lags())
}
