package queueing

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// A link is a binding whose destination is an exchange. Its source stores it with the destination's id, so
// metadata.MaxEntityBytes bounds their number.

// Link adds a link unless it exists.
func (r *Routes) Link(sc *host.Scope, destination, source, key string) error {
	if !utf8.ValidString(key) {
		return errBindingKey
	}
	to, err := r.exchanges.read(sc, destination)
	if err != nil {
		return err
	}
	from, err := r.exchanges.known(source)
	if err != nil {
		return err
	}
	added := topicconfig.Binding{Exchange: destination, ExchangeID: to.ID, Key: key}
	ended := slices.DeleteFunc(from.Links, r.stands) // apart, because a change cannot read the metadata
	return r.exchanges.update(sc, source, func(x *storedExchange) error {
		if slices.Contains(x.Links, added) {
			return nil
		}
		x.Links = slices.DeleteFunc(x.Links, func(b topicconfig.Binding) bool { return slices.Contains(ended, b) })
		x.Links = append(x.Links, added)
		x.Modified++ // so that a deletion which has not seen it fails
		return nil
	})
}

// stands reports whether the destination of a link exists. It uses no cache, which may be older than the link.
func (r *Routes) stands(link topicconfig.Binding) bool {
	x, err := r.exchanges.known(link.Exchange)
	return err == nil && x.ID == link.ExchangeID
}

// Unlink removes a link if it exists.
func (r *Routes) Unlink(sc *host.Scope, destination, source, key string) error {
	var abandoned []topicconfig.Binding
	err := r.exchanges.update(sc, source, func(x *storedExchange) error {
		before := len(x.Links)
		x.Links = slices.DeleteFunc(x.Links, func(b topicconfig.Binding) bool {
			return b.Exchange == destination && b.Key == key
		})
		if len(x.Links) < before {
			abandoned = []topicconfig.Binding{{Exchange: source, ExchangeID: x.ID}}
		}
		return nil
	})
	if err == nil {
		r.deleteAbandoned(sc, abandoned)
	}
	return err
}

// sourcesOf returns the exchanges that have links to one. Ids are random, so it need not decode the others.
func (r *Routes) sourcesOf(id string) (sources []topicconfig.Binding) {
	mentions := func(c metadata.Config) bool { return strings.Contains(c.Value, id) }
	r.s.deps.Member.Meta.Read(func(s *metadata.State) {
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

// reach returns each queue once that a key reaches from an exchange. Links may form cycles.
func (r *Routes) reach(first *storedExchange, key string) (topics []*replica.Topic) {
	if len(first.Links) == 0 {
		return r.match(first.ID, first.Routing.Type, key)
	}
	seen := map[string]bool{first.ID: true}
	for pending := []*storedExchange{first}; len(pending) > 0; pending = pending[1:] {
		x := pending[0]
		topics = append(topics, r.match(x.ID, x.Routing.Type, key)...)
		for _, link := range x.Links {
			if seen[link.ExchangeID] || !matches(x.Routing.Type, link.Key, key) {
				continue
			}
			seen[link.ExchangeID] = true
			if next := r.current(link); next != nil {
				pending = append(pending, next)
			}
		}
	}
	return distinct(topics)
}
