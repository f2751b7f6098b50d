package exchange

import (
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// This file reads the bindings that brokers stored below feature level 7. A queue lists its bindings in its settings,
// and an exchange lists its links, which are its bindings to other exchanges. Neither has arguments. An exchange of
// Exchanges lists its named bindings. These lists still route, and never grow.

// listEntry returns the binding as it appears in a list. The entry names the end that does not store the list.
func (b *resolvedEdge) listEntry() topicconfig.Binding {
	if b.queue == nil {
		return topicconfig.Binding{Exchange: b.exchange, ExchangeID: b.destination, Key: b.key}
	}
	return b.sourceEnd(b.key)
}

// isListed reports whether the binding is in the list of its queue or its source exchange.
func (b *resolvedEdge) isListed() bool {
	if b.queue == nil {
		return slices.Contains(b.from.Links, b.listEntry())
	}
	return slices.Contains(queuedef.DeclaredOf(b.queue).Bindings, b.listEntry())
}

func (r *Routes) removeFromList(sc *host.Scope, b *resolvedEdge) error {
	isRemoved := func(entry topicconfig.Binding) bool { return entry == b.listEntry() }
	if b.queue != nil {
		return r.cluster.Rewrite(sc, b.queue, func(q *topicconfig.Queue) error {
			q.Bindings = slices.DeleteFunc(q.Bindings, isRemoved)
			return nil
		})
	}
	return r.exchanges.update(sc, b.sourceName, func(x *storedExchange) error {
		x.Links = slices.DeleteFunc(x.Links, isRemoved)
		return nil
	})
}

// stands reports whether the destination of a link exists. It uses no cache, which may be older than the link.
func (r *Routes) stands(link topicconfig.Binding) bool {
	x, err := r.exchanges.known(link.Exchange)
	return err == nil && x.ID == link.ExchangeID
}

// sourcesOf returns the exchanges that have links to the exchange with an id. Ids are random, so it decodes only the
// exchanges whose stored text contains the id.
func (r *Routes) sourcesOf(id string) (sources []topicconfig.Binding) {
	mentions := func(c metadata.Config) bool { return strings.Contains(c.Value, id) }
	r.cluster.Member.Meta.Read(func(s *metadata.State) {
		for _, name := range s.Entities().Names(exchangeKind) {
			configs := s.Entities().Get(exchangeKind, name)
			if !slices.ContainsFunc(configs, mentions) {
				continue
			}
			x := decodeExchange(configs)
			if x != nil && slices.ContainsFunc(x.Links, func(b topicconfig.Binding) bool { return b.ExchangeID == id }) {
				sources = append(sources, topicconfig.Binding{Exchange: name, ExchangeID: x.ID})
			}
		}
	})
	return sources
}

func (x *storedExchange) findListed(binding string) (int, bool) {
	return slices.BinarySearchFunc(x.Bindings, binding, func(b storedBinding, name string) int {
		return strings.Compare(b.Name, name)
	})
}
