package exchange

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// Edge is a binding of either kind of exchange.
type Edge struct {
	Exchange, Destination string
	ToExchange            bool // the destination is an exchange, and not a queue
	Key                   string
	Name                  string // only a binding of Exchanges has one
	Args                  amqpwire.Table
}

// Walk visits the exchanges of both kinds that begin with prefix, and their bindings. Those of Exchanges have no
// Routing. binding may be nil.
func (r *Routes) Walk(sc *host.Scope, prefix string, exchange func(name string, _ Routing), binding func(Edge)) {
	_ = r.cluster.CatchUp(sc) // without the controllers, nothing has changed
	names, rows := r.exchanges.stored(prefix)
	ids := map[string]string{}
	for i, name := range names {
		x := decodeExchange(rows[i])
		if x == nil {
			continue
		}
		ids[name] = x.ID
		exchange(name, x.Routing)
		if binding == nil {
			continue
		}
		for _, b := range r.exchanges.bindings(x) {
			binding(Edge{Exchange: name, Destination: b.Queue, Key: b.Key, Name: b.Name})
		}
		for _, link := range x.Links {
			if r.stands(link) {
				binding(Edge{Exchange: name, Destination: link.Exchange, ToExchange: true, Key: link.Key})
			}
		}
	}
	if binding == nil {
		return
	}
	hasBothEnds := r.hasBothEnds()
	for _, e := range r.entries(prefix) {
		edge := Edge{Exchange: e.sourceName, Destination: e.exchange, ToExchange: e.exchange != "", Key: e.key, Args: e.args}
		if t := r.cluster.Topics.ByID(e.topicID()); t != nil {
			edge.Destination = cmp.Or(queuedef.DeclaredOf(t).Name, t.Name)
		}
		if edge.Destination != "" && hasBothEnds(e) {
			binding(edge)
		}
	}
	for _, t := range r.cluster.Topics.All() {
		q := queuedef.DeclaredOf(t)
		for _, b := range q.Bindings {
			if !t.Deleting && ids[b.Exchange] == b.ExchangeID {
				binding(Edge{Exchange: b.Exchange, Destination: cmp.Or(q.Name, t.Name), Key: b.Key})
			}
		}
	}
}

// stored returns the entities of both kinds of exchanges that begin with prefix.
func (e Exchanges) stored(prefix string) (names []string, rows [][]metadata.Config) {
	e.cluster.Member.Meta.Read(func(s *metadata.State) {
		for _, name := range s.Entities().Names(exchangeKind) {
			if strings.HasPrefix(name, prefix) {
				names = append(names, name)
				rows = append(rows, s.Entities().Get(exchangeKind, name))
			}
		}
	})
	return names, rows
}
