package amqp

import (
	"cmp"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

type exchangeDefinition struct {
	definition
	Internal looseBool `json:"internal"`
}

// defineExchange is the inverse of routingOf.
func defineExchange(vhost, name string, r bus.Routing) exchangeDefinition {
	d := definition{
		Name: name, VHost: vhost, Type: typeOf(r), Durable: new(looseBool(!r.Transient)), AutoDelete: looseBool(r.AutoDelete),
	}
	if r.Delayed {
		d.Arguments = d.Arguments.With(delayedArgument, wire.String(r.Type))
	}
	if r.Alternate != "" {
		d.Arguments = d.Arguments.With(alternateArgument, wire.String(r.Alternate))
	}
	return exchangeDefinition{d, looseBool(r.Internal)}
}

func (d exchangeDefinition) method() *wire.Method {
	return &wire.Method{
		Exchange: d.Name, Text: cmp.Or(d.Type, bus.Direct), Durable: d.durable(), AutoDelete: bool(d.AutoDelete),
		Internal: bool(d.Internal), Args: d.Arguments,
	}
}

func (d exchangeDefinition) row() object {
	row := d.definition.row()
	row["internal"] = bool(d.Internal)
	return row
}

// exchangeIn returns the exchange that a variable of the path names.
func (k *apiCall) exchangeIn(variable string) string {
	if k.path[variable] == "amq.default" {
		return ""
	}
	return k.path[variable]
}

func predefinedRow(vhost, name string) object {
	return defineExchange(vhost, name, bus.Routing{Type: cmp.Or(bus.PredefinedType(name), bus.Direct)}).row()
}

func (inv *inventory) exchangeRows() (rows []object) {
	for _, v := range inv.hosts {
		for _, name := range append(bus.Predefined(), "") {
			rows = append(rows, predefinedRow(v.Name, name))
		}
	}
	for _, d := range inv.exchanges {
		rows = append(rows, d.row())
	}
	return rows
}

func listExchanges(k *apiCall) (any, error) {
	inv, err := k.inventory(true, nil)
	if err != nil {
		return nil, err
	}
	return k.list(inv.exchangeRows(), k.completeExchanges)
}

func getExchange(k *apiCall) (any, error) {
	row, err := k.exchangeRow()
	if err != nil {
		return nil, err
	}
	return row, k.completeExchanges([]object{row})
}

// exchangeRow returns the row of the exchange in the path.
func (k *apiCall) exchangeRow() (object, error) {
	name := k.exchangeIn("exchange")
	if name == "" {
		return predefinedRow(k.vhost.Name, name), nil
	}
	routing, err := k.findExchange(name)
	return defineExchange(k.vhost.Name, name, routing).row(), err
}

func putExchange(k *apiCall) (any, error) {
	var d exchangeDefinition
	err := k.decode(&d)
	d.Name = k.path["exchange"]
	if err := cmp.Or(err, d.checkName()); err != nil {
		return nil, err
	}
	_, missing := k.findExchange(d.Name)
	if d.Passive {
		return nil, missing
	}
	return k.stored(missing != nil, k.declareExchange(d.method()))
}

func deleteExchange(k *apiCall) (any, error) {
	return nil, k.deleteExchange(k.exchangeIn("exchange"), k.asks("if-unused"))
}
