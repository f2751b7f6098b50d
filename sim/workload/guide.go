package workload

import (
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// guide is what a client of a cluster knows of it: who leads a partition, who coordinates a group, and whom to ask when
// that is not known or was wrong. It learns from Metadata, from answers that say that they come from the wrong node,
// and, if it believes them, from the hints in those.
type guide struct {
	first  []string // where it began
	home   int      // of first: who is asked what any node may answer
	hints  bool
	stale  bool // something that it knew was wrong
	nodes  map[int32]string
	leads  map[check.Partition]int32
	names  map[[16]byte]string // of topics
	groups map[string]string   // addresses of coordinators
}

func newGuide(first []string, nth int, hints bool) *guide {
	return &guide{
		first: first, home: nth % len(first), hints: hints, nodes: map[int32]string{},
		leads: map[check.Partition]int32{}, names: map[[16]byte]string{}, groups: map[string]string{},
	}
}

// lost notes that a node does not answer.
func (g *guide) lost(addr string) {
	if g == nil {
		return
	}
	g.stale = true
	clear(g.groups)
	if addr == g.first[g.home] {
		g.turn()
	}
}

// turn asks the next node from now on.
func (g *guide) turn() { g.home = (g.home + 1) % len(g.first) }

// lead returns where a request of a client of a cluster goes.
func (c *wireClient) lead(sc *host.Scope, req kmsg.Request) string {
	if len(partitionsOf(req, nil)) > 0 {
		return c.leaderOf(sc, req)
	}
	if groupOf(req) != "" || transactionalIDOf(req) != "" {
		return c.coordinatorOf(sc, findCoordinatorOf(req))
	}
	return c.guide.first[c.guide.home]
}

// leaderOf returns the leader of the first of a request's partitions that has one, as far as the client knows.
func (c *wireClient) leaderOf(sc *host.Scope, req kmsg.Request) string {
	addr, known := c.guide.leader(partitionsOf(req, c.guide.names))
	if !known || c.guide.stale {
		c.refresh(sc)
		addr, known = c.guide.leader(partitionsOf(req, c.guide.names))
	}
	if !known {
		return c.guide.first[c.guide.home]
	}
	return addr
}

func (g *guide) leader(list []check.Partition) (addr string, known bool) {
	for _, p := range list {
		if id, led := g.leads[p]; led {
			if addr, known = g.nodes[id]; known {
				return addr, true
			}
		}
	}
	return "", false
}

// aliasFor returns the alias that leads the first partition of a request, or 0. g may be nil.
func (g *guide) aliasFor(req kmsg.Request) int32 {
	if g == nil {
		return 0
	}
	list := partitionsOf(req, g.names)
	if len(list) == 0 || g.leads[list[0]] < aliasIDBase {
		return 0
	}
	return g.leads[list[0]]
}

// refresh asks some node who leads what. Without an answer the client goes on with what it has.
func (c *wireClient) refresh(sc *host.Scope) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(10) // of all topics
	if c.library == javaLibrary {
		req.SetVersion(metadataWithError)
	}
	c.guide.stale = false
	c.ask(sc, req)
}

// ask asks the node at home; what it says the guide has heeded.
func (c *wireClient) ask(sc *host.Scope, req kmsg.Request) {
	c.line = c.lineTo(c.guide.first[c.guide.home], 0)
	if c.line.conn == nil && c.dial(sc) != nil {
		return
	}
	if c.write(req) == nil {
		_, _ = c.receive(sc, req) // a failure is noted
	}
}

func (c *wireClient) coordinatorOf(sc *host.Scope, find *kmsg.FindCoordinatorRequest) string {
	if c.guide.groups[find.CoordinatorKey] == "" {
		c.ask(sc, find)
	}
	if addr := c.guide.groups[find.CoordinatorKey]; addr != "" {
		return addr
	}
	return c.guide.first[c.guide.home]
}

// partitionsOf are the partitions that a request is about, if it has to go to a leader. names are of topics by id.
func partitionsOf(req kmsg.Request, names map[[16]byte]string) (list []check.Partition) {
	add := func(topic string, id [16]byte, partition int32) {
		if topic == "" {
			topic = names[id]
		}
		list = append(list, check.Partition{Topic: topic, Index: partition})
	}
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				add(r.Topics[i].Topic, r.Topics[i].TopicID, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.FetchRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				add(r.Topics[i].Topic, r.Topics[i].TopicID, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.ListOffsetsRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				add(r.Topics[i].Topic, [16]byte{}, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *routedRequest:
		if r.partition.Topic != "" {
			list = append(list, r.partition)
		}
	case *kmsg.DeleteRecordsRequest:
		add(r.Topics[0].Topic, [16]byte{}, r.Topics[0].Partitions[0].Partition)
	case *kmsg.OffsetForLeaderEpochRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				add(r.Topics[i].Topic, [16]byte{}, r.Topics[i].Partitions[j].Partition)
			}
		}
	}
	return list
}

// groupOf is the group that a request is about, if it has to go to a coordinator.
func groupOf(req kmsg.Request) string {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		return r.Group
	case *kmsg.SyncGroupRequest:
		return r.Group
	case *kmsg.HeartbeatRequest:
		return r.Group
	case *kmsg.LeaveGroupRequest:
		return r.Group
	case *kmsg.OffsetCommitRequest:
		return r.Group
	case *kmsg.OffsetFetchRequest:
		return r.Group
	case *kmsg.TxnOffsetCommitRequest:
		return r.Group
	case *routedRequest:
		return r.group
	}
	return ""
}

func hostPort(host string, port int32) string { return host + ":" + strconv.Itoa(int(port)) }

// astrayPause is how long a client of a cluster waits before it asks again who leads what.
func (a *actor) astrayPause() time.Duration {
	if a.wire.guide == nil || !a.wire.guide.stale {
		return 0
	}
	return 50 * time.Millisecond
}

// apart returns the batches in as many requests as are needed: those that lie side by side and have one leader, as
// far as the client knows, go together.
func (a *actor) apart(batches []sending) (list [][]sending) {
	if a.wire.guide == nil {
		return [][]sending{batches}
	}
	from := 0
	for i := range batches {
		if i+1 == len(batches) || a.leads(batches[i+1].Index) != a.leads(batches[from].Index) {
			list = append(list, batches[from:i+1])
			from = i + 1
		}
	}
	return list
}

// leads is who leads a partition of the judged topic, as far as the client knows; 0 = it does not.
func (a *actor) leads(p int32) int32 {
	return a.wire.guide.leads[check.Partition{Topic: topicName, Index: p}]
}
