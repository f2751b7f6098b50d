package remoting

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Clients see one broker, but a group's consumers and progress are spread over all. An administrator's request
// therefore puts a question to each live broker, and merges the findings. All names in them are stored names, and the
// broker that asks applies the client's rights.

const (
	methodSurvey = rpc.BulkMethod | 119 // a question; findings

	// surveyTimeout leaves time to respond before mqadmin gives up, after 5 s.
	surveyTimeout = 3 * time.Second
	// surveysMax bounds the questions that a broker answers at a time, and so the memory of their findings.
	surveysMax = 32
)

type questionKind string

const (
	askTraffic questionKind = "traffic"     // for Sent and Pulled
	askGroup   questionKind = "group"       // for Consumers, Subscriptions, Pulls and Finished of Group
	askGroups  questionKind = "grpc-groups" // for the Groups in Namespace
	askReaders questionKind = "readers"     // for the Groups of Topic
	tellReset  questionKind = "reset"       // Queues of Group were reset
)

type question struct {
	Kind      questionKind     `json:"kind"`
	Namespace tenant.Namespace `json:"namespace,omitempty"`
	Group     string           `json:"group,omitempty"`
	Topic     string           `json:"topic,omitempty"`
	Queues    []queueProgress  `json:"queues,omitempty"`
}

type findings struct {
	Sent          int64           `json:"sent,omitempty"` // messages in the last minute
	Pulled        int64           `json:"pulled,omitempty"`
	Groups        []string        `json:"groups,omitempty"`
	Consumers     []profile       `json:"consumers,omitempty"`
	Subscriptions []topicFilter   `json:"subscriptions,omitempty"`
	Pulls         []queueProgress `json:"pulls,omitempty"`    // where the latest pulls have ended
	Finished      []queueProgress `json:"finished,omitempty"` // below which gRPC clients have finished all messages
}

// profile is what a consumer's heartbeat says about it.
type profile struct {
	Client     string `json:"client"` // "" before the first heartbeat
	Address    string `json:"address"`
	Language   string `json:"language"`
	Version    int32  `json:"version"`
	Type       string `json:"type"`
	From       string `json:"from"`
	Broadcasts bool   `json:"broadcasts"`
}

type topicFilter struct {
	Topic      string `json:"topic"`
	Kind       string `json:"kind"`
	Expression string `json:"expression"`
}

type queueProgress struct {
	Topic     [16]byte `json:"topic"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Recent    int64    `json:"recent,omitempty"` // messages pulled in the last minute
}

func (p queueProgress) queue() forward.Partition {
	return forward.Partition{Topic: p.Topic, Index: p.Partition}
}

func (f *findings) merge(part findings) {
	f.Sent += part.Sent
	f.Pulled += part.Pulled
	f.Groups = append(f.Groups, part.Groups...)
	f.Consumers = append(f.Consumers, part.Consumers...)
	f.Subscriptions = append(f.Subscriptions, part.Subscriptions...)
	f.Pulls = append(f.Pulls, part.Pulls...)
	f.Finished = append(f.Finished, part.Finished...)
}

// pulledFrom returns how many messages of a topic the group has pulled in the last minute.
func (f *findings) pulledFrom(t *replica.Topic) (messages int64) {
	for _, p := range f.Pulls {
		if p.Topic == t.ID {
			messages += p.Recent
		}
	}
	return messages
}

// survey asks every live broker. It fails if one does not answer, because a partial result would pass for the whole.
func (a *administration) survey(k *call, q question) (all findings, _ error) {
	request, _ := json.Marshal(q) // it has only strings and integers
	brokers := a.member.Brokers()
	bodies := make([][]byte, len(brokers))
	failures := make([]error, len(brokers))
	until := a.h.Now().Add(surveyTimeout)
	err := a.each(k.sc, len(brokers), func(sc *host.Scope, i int) error {
		bodies[i], failures[i] = a.member.Call(sc, callsite.ManageGather, until, brokers[i].ID, a.surveys, request)
		return nil // the other brokers still need the news of a reset
	})
	if err != nil {
		return all, err
	}
	const growth = 4 // the text, the decoded part, its merged copy and the response
	for i, body := range bodies {
		if err := k.hold(growth*len(body), waitMax); err != nil {
			return all, err
		}
		var part findings
		if failures[i] != nil || json.Unmarshal(body, &part) != nil { // the failure names addresses within the cluster
			return all, refuse(wire.SystemError, "broker %d did not respond; try again", brokers[i].ID)
		}
		all.merge(part)
	}
	return all, nil
}

func (s *Server) serveSurvey(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if !s.Gateway.AwaitAccepting(sc) {
		return nil, errors.New("the broker is starting or stopping")
	}
	var found findings
	switch q.Kind {
	case askTraffic:
		found.Sent = s.sent.lastMinute(s.h.Now())
		found.Pulled = s.pulled.lastMinute(s.h.Now())
	case askGroup:
		found = s.localGroup(q.Group)
	case askGroups:
		found.Groups = s.localGroups(q.Namespace)
	case askReaders:
		found.Groups = s.localReaders(q.Topic)
	case tellReset:
		s.conns.visitGroup(q.Group, func(g *consumer) { g.noteReset(q.Queues) })
	default:
		return nil, fmt.Errorf("unknown question %.40q", q.Kind)
	}
	return json.Marshal(found)
}

// localGroups returns the groups that may have no retry topic: those of gRPC clients and of connected consumers.
func (s *Server) localGroups(namespace tenant.Namespace) (names []string) {
	for name := range s.QueueGroups.Local {
		if namespace.Owns(name) {
			names = append(names, name)
		}
	}
	s.conns.visit(func(c *conn) {
		for _, name := range slices.Sorted(maps.Keys(c.groups)) {
			if c.groups[name].profile.Client != "" && namespace.Owns(name) {
				names = append(names, name)
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *Server) localGroup(name string) (found findings) {
	now := s.h.Now()
	subscribed := map[string]bool{}
	s.conns.visitGroup(name, func(g *consumer) {
		if g.profile.Client != "" {
			found.Consumers = append(found.Consumers, g.profile)
		}
		for _, topic := range slices.Sorted(maps.Keys(g.subscriptions)) {
			if !subscribed[topic] {
				found.Subscriptions = append(found.Subscriptions, g.subscriptions[topic].source)
			}
			subscribed[topic] = true
		}
		for _, p := range slices.SortedFunc(maps.Keys(g.queues), comparePartitions) {
			q := g.queues[p]
			found.Pulls = append(found.Pulls, queueProgress{p.Topic, p.Index, q.position, q.pulled.lastMinute(now)})
		}
	})
	for _, p := range s.QueueGroups.LocalPositions(name) {
		found.Finished = append(found.Finished, queueProgress{Topic: p.Topic, Partition: p.Partition, Offset: p.Floor})
	}
	return found
}

func (s *Server) localReaders(topic string) (names []string) {
	t := s.Topics.Live(topic)
	if t == nil {
		return nil
	}
	names = append(s.Roster.LocalReaders(t), s.QueueGroups.LocalReaders(t)...)
	s.conns.visit(func(c *conn) {
		for _, name := range slices.Sorted(maps.Keys(c.groups)) {
			asTyped := shownTopic(c.nc.Client(), t)
			if c.groups[name].subscriptions[asTyped].source.Topic == topic {
				names = append(names, name)
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}
