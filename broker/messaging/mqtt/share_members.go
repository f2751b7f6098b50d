package mqtt

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// membersTimeout is how long a SUBSCRIBE waits for a broker that may have members, before it assumes so.
const membersTimeout = time.Second

// skipUnclaimed runs before a client joins a shared subscription. If no other member exists, connected or offline, then
// the subscription ended when its last member left. The messages that its queue group has collected since are skipped
// (rule 98).
func (h *hub) skipUnclaimed(sc *host.Scope, filter string) error {
	if h.hasMember(filter) {
		return nil
	}
	ends, err := h.ends.get(sc) // first, so that a member who joins meanwhile loses nothing
	if err != nil {
		return err
	}
	// Twice, because one member may join and another leave between the responses of two brokers.
	for range 2 {
		if h.mayHaveMembers(sc, filter) {
			return nil
		}
	}
	q := h.shareQueue(filter)
	q.ID = h.messages
	return h.s.deps.Bus.Authorized(nil).SkipGroup(sc, q, ends)
}

func (h *hub) hasMember(filter string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.shares[filter] != nil
}

// mayHaveMembers asks all live brokers whether a shared subscription has a member. It returns false only if all
// respond, none has found one, and together they have checked every partition of SessionTopic.
func (h *hub) mayHaveMembers(sc *host.Scope, filter string) bool {
	s := h.s
	until := s.h.Now().Add(membersTimeout)
	sc, cancel := sc.Child(until)
	defer cancel()
	if s.deps.Topics.CatchUp(sc) != nil {
		return true
	}
	var brokers []int32
	var sessions metadata.Topic
	s.deps.Member.Meta.Read(func(state *metadata.State) {
		sessions, _ = state.TopicByName(SessionTopic) // it has no streams if it does not exist
		for _, b := range state.Brokers() {
			if b.Live {
				brokers = append(brokers, b.ID)
			}
		}
	})
	responses := make([][]byte, len(brokers))
	err := s.deps.Gateway.Supervisor.Each(sc, len(brokers), func(sc *host.Scope, i int) (err error) {
		request := []byte(string(h.namespace) + filter)
		responses[i], err = s.deps.Member.Call(sc, callsite.MQTTMembers, until, brokers[i], s.members, request)
		return err
	})
	denied := slices.Compact(slices.Sorted(slices.Values(slices.Concat(responses...))))
	return err != nil || sc.Err() != nil || slices.Contains(denied, memberFound) || len(denied) < len(sessions.Streams)
}

// memberFound is the response of serveMembers if there may be a member. No partition of sessions has this index.
const memberFound byte = 0xff

// serveMembers takes a namespace followed by a filter. It returns memberFound, or else the index of each partition of
// sessions that this broker knows to have no member.
func (s *Server) serveMembers(_ *host.Scope, _ *rpc.Peer, request []byte) (denied []byte, _ error) {
	if err := s.deps.Storage.CheckReady(); err != nil {
		return nil, err
	}
	n := tenant.Of(string(request))
	filter := string(request[len(n):])
	s.mu.Lock()
	h := s.hubs[n]
	s.mu.Unlock()
	found := h != nil && h.hasMember(filter)
	for _, p := range s.owner.router.Open() {
		if p.Do(func() { found = found || p.store.HasMember(n, filter) }) == nil {
			denied = append(denied, byte(p.replica.Index))
		}
	}
	if found || !s.deps.Storage.CanServeReads() { // without a lease, another broker may store the sessions by now
		return []byte{memberFound}, nil
	}
	return denied, nil
}
