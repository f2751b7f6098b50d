package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/brokeralias"
	"github.com/weirmq/weir/internal/probe"
)

// This file is the Kafka side of package brokeralias. Aliases are applied last, to a response that names real brokers.
// So an alias has whichever address its broker has for this client, on any listener and with any route.

// shareAliasesText refuses a share consumer. A broker has one share session for each member, which the connections to
// its aliases would take from each other without end.
const shareAliasesText = "a share consumer cannot use broker aliases; remove " + brokeralias.Setting +
	", which is for producers"

// wantsAliases reports whether the call's client has asked for aliases.
func (c *call) wantsAliases() bool { return c.conn != nil && c.conn.wantsAliases.Load() }

// aliases returns the aliases of all brokers. Fenced brokers count, so that a failover leaves the survivors' aliases as
// they are, and so that those of the lost broker can be withdrawn.
func (s *Server) aliases(c *call) brokeralias.Table {
	var ids []int32
	for _, b := range slices.Concat(s.Member.BrokersOn(c.identity.Listener), s.fencedBrokersFor(c)) {
		ids = append(ids, b.ID)
	}
	return brokeralias.NewTable(ids)
}

// aliasesFor returns the aliases that the call's client knows, which are none unless it has asked.
func (s *Server) aliasesFor(c *call) brokeralias.Table {
	if !c.wantsAliases() {
		return brokeralias.Table{}
	}
	return s.aliases(c)
}

// withAliases lists the aliases after the brokers of a Metadata response, and makes them the leaders.
func withAliases(s *Server, c *call, resp *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	if !c.wantsAliases() {
		return resp
	}
	probe.Hit(probe.BrokerAliasesListed)
	aliases := s.aliases(c)
	var listed []kmsg.MetadataResponseBroker
	for _, b := range resp.Brokers {
		for _, id := range aliases.Of(b.NodeID) {
			b.NodeID = id
			listed = append(listed, b)
		}
	}
	resp.Brokers = append(resp.Brokers, listed...)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			leader := aliases.Leader(p.Leader, t.TopicID, p.Partition)
			p.Replicas = replaced(p.Replicas, p.Leader, leader)
			p.ISR = replaced(p.ISR, p.Leader, leader)
			p.Leader = leader
		}
	}
	return resp
}

// replaced returns a copy, because partitions share their lists of replicas.
func replaced(ids []int32, old, id int32) []int32 {
	ids = slices.Clone(ids)
	for i := range ids {
		if ids[i] == old {
			ids[i] = id
		}
	}
	return ids
}

// underEachID returns an endpoint under its broker's id and under each of its aliases.
func underEachID(aliases brokeralias.Table, broker session.Endpoint) []session.Endpoint {
	list := []session.Endpoint{broker}
	for _, id := range aliases.Of(broker.ID) {
		broker.ID = id
		list = append(list, broker)
	}
	return list
}
