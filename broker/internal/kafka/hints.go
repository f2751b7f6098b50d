package kafka

import (
	"encoding/binary"
	"slices"
	"uuid"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/probe"
)

// hint tells a client that asked the wrong broker, or with an old leader epoch, who leads (KIP-951). The zero hint says
// nothing.
type hint struct {
	known  bool
	leader int32
	epoch  int32

	topic     uuid.UUID // with partition, it chooses among the leader's aliases
	partition int32
}

// hintFor is who leads a partition, if that answers a request refused with code.
func (s *Server) hintFor(t *replica.Topic, partition int32, code Code) hint {
	if code != codeNotLeaderOrFollower && code != codeFencedLeaderEpoch || !s.Member.Failover() || t == nil ||
		partition < 0 || int(partition) >= len(t.Partitions) {
		return hint{}
	}
	ref := &t.Partitions[partition]
	if ref.Leader < 0 || ref.Leader == s.Member.NodeID && code == codeNotLeaderOrFollower { // not yet: ask again
		return hint{}
	}
	return leaderHint(t, partition)
}

func leaderHint(t *replica.Topic, partition int32) hint {
	ref := &t.Partitions[partition]
	return hint{known: true, leader: ref.Leader, epoch: ref.LeaderEpoch, topic: t.ID, partition: partition}
}

// endpoints returns where the leaders are that an answer names. Hints of those that are not live are taken back.
// The others get the id that Metadata gives this client, or all hinted partitions would share one connection.
func (s *Server) endpoints(c *call, hints []*hint) []session.Endpoint {
	if !slices.ContainsFunc(hints, func(h *hint) bool { return h.known }) {
		return nil
	}
	live := s.brokersFor(c)
	aliases := s.aliasesFor(c)
	var list []session.Endpoint
	for _, h := range hints {
		if !h.known {
			continue
		}
		n, there := session.FindEndpoint(live, h.leader)
		if !there {
			*h = hint{}
			continue
		}
		n.ID = aliases.Leader(h.leader, h.topic, h.partition)
		if n.ID != h.leader {
			probe.Hit(probe.BrokerAliasHinted)
		}
		h.leader = n.ID
		_, listed := session.FindEndpoint(list, n.ID)
		if !listed {
			list = append(list, n)
		}
	}
	return list
}

// hintTag is the tagged field CurrentLeader: four bytes each for leader and epoch, and no tags of its own.
func (w *wire) hintTag(tag uint64, h hint) {
	w.buf = binary.AppendUvarint(w.buf, tag)
	w.buf = binary.AppendUvarint(w.buf, 4+4+1)
	w.i32(h.leader)
	w.i32(h.epoch)
	w.tags()
}

// endTagged ends a partition that may carry a hint, and nothing else, as a tagged field.
func (w *wire) endTagged(tag uint64, h hint) {
	if !h.known {
		w.tags()
		return
	}
	w.buf = binary.AppendUvarint(w.buf, 1)
	w.hintTag(tag, h)
}

// endWithEndpoints ends a response that may carry NodeEndpoints, its tagged field 0.
func (w *wire) endWithEndpoints(list []session.Endpoint) {
	if len(list) == 0 {
		w.tags()
		return
	}
	f := wire{flexible: true}
	f.arrayLen(len(list))
	for _, n := range list {
		f.i32(n.ID)
		f.str(n.Host)
		f.i32(n.Port)
		if n.Rack == nil {
			f.buf = append(f.buf, 0)
		} else {
			f.str(*n.Rack)
		}
		f.tags()
	}
	w.buf = binary.AppendUvarint(w.buf, 1)
	w.buf = binary.AppendUvarint(w.buf, 0)
	w.buf = binary.AppendUvarint(w.buf, uint64(len(f.buf)))
	w.buf = append(w.buf, f.buf...)
}
