package exchange

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// Below feature level 7 a queue lists its bindings in its settings, and an exchange lists its links, which are its
// bindings to other exchanges. Neither has arguments. Later these lists still route, and only shrink.

const (
	// bindingsBytesMax bounds the bindings of one queue, because each change stores them all. Each counts as its names
	// and bindingBytes.
	bindingsBytesMax = 128 << 10
	bindingBytes     = 48
)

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

func (r *Routes) addToList(sc *host.Scope, b *resolvedEdge) error {
	added := b.listEntry()
	if b.queue != nil {
		return r.cluster.Rewrite(sc, b.queue, func(q *topicconfig.Queue) error {
			r.cluster.Topics.Refresh(sc) // or a binding that is newer than the cache would seem to have lost its exchange
			q.Bindings = append(r.without(q.Bindings, added), added)
			return checkBindings(q.Bindings)
		})
	}
	ended := slices.DeleteFunc(b.from.Links, r.stands) // found first, because the change below cannot read the metadata
	return r.exchanges.update(sc, b.sourceName, func(x *storedExchange) error {
		if slices.Contains(x.Links, added) {
			return nil
		}
		x.Links = slices.DeleteFunc(x.Links, func(b topicconfig.Binding) bool { return slices.Contains(ended, b) })
		x.Links = append(x.Links, added)
		x.Modified++ // so that a deletion which has not seen it fails
		return nil
	})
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

// without removes a binding, and those whose exchange was deleted.
func (r *Routes) without(bindings []topicconfig.Binding, removed topicconfig.Binding) []topicconfig.Binding {
	return slices.DeleteFunc(bindings, func(b topicconfig.Binding) bool { return b == removed || r.current(b) == nil })
}

func checkBindings(bindings []topicconfig.Binding) error {
	size := 0
	for _, b := range bindings {
		size += bindingBytes + len(b.Exchange) + len(b.Key)
	}
	if size > bindingsBytesMax {
		return replica.Explain(queuedef.ErrLimit, fmt.Sprintf("the queue's %d bindings exceed %d bytes; "+
			"run weir cluster upgrade, or use more queues", len(bindings), bindingsBytesMax))
	}
	return nil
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
