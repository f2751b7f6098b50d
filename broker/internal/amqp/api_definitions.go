package amqp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

const (
	// problemsMax bounds the problems that a refused import lists.
	problemsMax = 1000
	// valueBytesMin bounds the memory of a decoded import by its size. It is an average, with the names of fields.
	valueBytesMin = 10
)

type definitions struct {
	Hosts     []hostDefinition     `json:"vhosts"`
	Queues    []queueDefinition    `json:"queues"`
	Exchanges []exchangeDefinition `json:"exchanges"`
	Bindings  []bindingDefinition  `json:"bindings"`
}

// knownSections are imported, or only describe the export.
var knownSections = []string{
	"vhosts", "queues", "exchanges", "bindings", "rabbit_version", "rabbitmq_version", "product_name", "product_version",
	"rabbitmq_definition_format", "original_cluster_name", "original_vhost_name", "explanation", "description", "metadata",
}

// foreignSections have no counterpart that an import could set. Each says what to use instead.
var foreignSections = map[string]string{
	"users": "weir user set", "permissions": "weir acl", "topic_permissions": "weir acl",
	"policies": "the arguments of queues and exchanges", "parameters": "weir's settings",
	"global_parameters": "weir's settings", "limits": "the limits of a tenant",
}

// objectName identifies a queue or an exchange.
type objectName struct{ kind, vhost, name string }

// exportDefinitions leaves out what no import could declare: exclusive and server-named queues, and other protocols'.
func exportDefinitions(k *apiCall) (any, error) {
	inv, err := k.inventory(true)
	queues, private := []queueDefinition{}, map[objectName]bool{}
	for _, q := range inv.queues {
		switch d := q.define(); {
		case bool(d.Exclusive) || strings.HasPrefix(d.Name, reservedPrefix):
			private[objectName{toQueue, d.VHost, d.Name}] = true
		case q.Attributes[typeAttribute] != "":
			queues = append(queues, d)
		}
	}
	bindings := slices.DeleteFunc(inv.bindings, func(d bindingDefinition) bool {
		return private[objectName{d.DestinationType, d.VHost, d.Destination}]
	})
	export := object{
		"rabbit_version": rabbitVersion, "rabbitmq_version": rabbitVersion, "product_name": "weir", "queues": queues,
		"exchanges": append([]exchangeDefinition{}, inv.exchanges...), "bindings": append([]bindingDefinition{}, bindings...),
	}
	if k.vhost.Name == "" {
		export["vhosts"] = inv.hostRows()
	}
	return export, err
}

// importPlan checks definitions against each other and against what exists, and changes nothing.
type importPlan struct {
	k         *apiCall
	hosts     map[string]bus.VirtualHost
	queues    map[objectName]bus.Info
	exchanges map[objectName]bus.Routing

	hostSteps, objectSteps, bindingSteps []func() error
	problems                             []string
	problemCount                         int
	failure                              error // that a retry may overcome
}

func importDefinitions(k *apiCall) (any, error) {
	var sections map[string]json.RawMessage
	var all definitions
	if entries := bytes.Count(k.body, []byte(",")); entries > problemsMax+len(k.body)/valueBytesMin {
		return nil, precondition("the body has %d values in %d bytes, which no definitions have", entries, len(k.body))
	}
	if err := cmp.Or(k.decode(&sections), k.decode(&all)); err != nil {
		return nil, err
	}
	if sections == nil {
		return nil, precondition("the body must be a JSON object of definitions")
	}
	p := &importPlan{
		k: k, hosts: map[string]bus.VirtualHost{}, queues: map[objectName]bus.Info{}, exchanges: map[objectName]bus.Routing{},
	}
	p.checkSections(sections)
	p.plan(&all)
	if p.failure != nil {
		return nil, p.failure
	}
	if p.problemCount > 0 {
		return nil, &apiError{status: statusBadRequest, Kind: "bad_request", Problems: p.problems, Reason: fmt.Sprintf(
			"nothing was imported; %d of the definitions cannot be honoured, first %s", p.problemCount, p.problems[0])}
	}
	for _, steps := range [][]func() error{p.hostSteps, p.objectSteps, p.bindingSteps} {
		err := fanout.Each(k.sc, k.s.h, len(steps), callsAtOnce, func(_ *host.Scope, i int) error { return steps[i]() })
		if err != nil {
			refused := *apiErrorOf(err)
			refused.Reason = "the import is incomplete, and can be repeated: " + refused.Reason
			return nil, &refused
		}
	}
	return nil, nil
}

// note records why a definition cannot be honoured, unless err is nil.
func (p *importPlan) note(section string, index int, name string, err error) {
	switch {
	case err == nil:
	case apiErrorOf(err).status == statusUnavailable:
		p.failure = err
	default:
		p.problemCount++
		if len(p.problems) < problemsMax {
			p.problems = append(p.problems, fmt.Sprintf("%.40s[%d] %.260q: %s", section, index, name, refusal(err).Reason))
		}
	}
}

func (p *importPlan) checkSections(sections map[string]json.RawMessage) {
	skipped := strings.Split(p.k.query.Get("skip"), ",")
	for i, section := range skipped {
		if slices.Contains(knownSections, section) {
			p.note("skip", i, section, precondition("only unsupported sections can be skipped"))
		}
	}
	for _, section := range slices.Sorted(maps.Keys(sections)) {
		if slices.Contains(knownSections, section) || slices.Contains(skipped, section) || isEmptyJSON(sections[section]) {
			continue
		}
		why := "unknown section; check its spelling"
		if instead := foreignSections[section]; instead != "" {
			why = "not supported; use " + instead
		}
		var entries []struct{ Name, User string }
		if json.Unmarshal(sections[section], &entries) != nil {
			entries = make([]struct{ Name, User string }, 1)
		}
		for i, entry := range entries {
			p.note(section, i, cmp.Or(entry.Name, entry.User),
				precondition("%s, and leave it out with ?skip=%.40s", why, section))
		}
	}
}

func (p *importPlan) plan(all *definitions) {
	for i := 0; i < len(all.Hosts) && p.failure == nil; i++ {
		p.note("vhosts", i, all.Hosts[i].Name, p.addHost(&all.Hosts[i]))
	}
	for i := 0; i < len(all.Exchanges) && p.failure == nil; i++ {
		p.note("exchanges", i, all.Exchanges[i].Name, p.addExchange(&all.Exchanges[i]))
	}
	for i := 0; i < len(all.Queues) && p.failure == nil; i++ {
		p.note("queues", i, all.Queues[i].Name, p.addQueue(&all.Queues[i]))
	}
	for i := 0; i < len(all.Bindings) && p.failure == nil; i++ {
		p.note("bindings", i, all.Bindings[i].Source, p.addBinding(&all.Bindings[i]))
	}
}

func (p *importPlan) addHost(d *hostDefinition) error {
	if p.k.vhost.Name != "" {
		return precondition("import virtual hosts at /api/definitions")
	}
	v := d.virtualHost()
	v.Name = p.k.hosts.Canonical(v.Name)
	if old, missing := p.k.hosts.Get(v.Name); missing == nil {
		v.QueueType = cmp.Or(v.QueueType, old.QueueType)
	}
	p.hosts[v.Name] = v
	p.hostSteps = append(p.hostSteps, func() error {
		_, err := p.k.hosts.Put(p.k.sc, p.hosts[v.Name])
		return err
	})
	return d.check()
}

// enter returns the topology of a definition. The virtual host of the path replaces its own.
func (p *importPlan) enter(vhost string) (_ *topology, err error) {
	name := p.k.hosts.Canonical(cmp.Or(p.k.vhost.Name, vhost))
	v, planned := p.hosts[name]
	switch {
	case name == "":
		err = precondition("it needs a vhost")
	case !planned:
		v, err = p.k.hosts.Get(name)
	}
	return p.k.in(v), err
}

// lookUpOnce returns what is planned under a name, or else what exists.
func lookUpOnce[T any](known map[objectName]T, name objectName, lookUp func(string) (T, error)) (T, error) {
	if found, ok := known[name]; ok {
		return found, nil
	}
	found, err := lookUp(name.name)
	if err == nil {
		known[name] = found
	}
	return found, err
}

func (p *importPlan) addExchange(d *exchangeDefinition) error {
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.checkName()); err != nil {
		return err
	}
	name := objectName{toExchange, t.vhost.Name, d.Name}
	want, invalid := routingOf(d.method())
	found, err := lookUpOnce(p.exchanges, name, t.findExchange)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, checkSameExchange(d.Name, want, found))
	}
	p.exchanges[name] = want // even if it is invalid, so that its bindings are not listed too
	p.objectSteps = append(p.objectSteps, func() error { return t.declareExchange(d.method()) })
	return invalid
}

func (p *importPlan) addQueue(d *queueDefinition) error {
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.check()); err != nil {
		return err
	}
	name := objectName{toQueue, t.vhost.Name, d.Name}
	want, invalid := t.settingsOf(d.method())
	found, err := lookUpOnce(p.queues, name, t.lookUp)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, checkSameQueue(want, found))
	}
	p.queues[name] = bus.Info{Name: d.Name, Settings: want}
	p.objectSteps = append(p.objectSteps, func() error {
		_, _, err := t.ensure(d.method())
		return err
	})
	if strings.HasPrefix(d.Name, reservedPrefix) {
		return errReserved("queue", d.Name)
	}
	return invalid
}

func (p *importPlan) addBinding(d *bindingDefinition) error {
	t, err := p.enter(d.VHost)
	if err != nil {
		return err
	}
	source, err := lookUpOnce(p.exchanges, objectName{toExchange, t.vhost.Name, d.Source}, t.findExchange)
	destination := objectName{d.DestinationType, t.vhost.Name, d.Destination}
	switch {
	case err != nil:
	case d.DestinationType == toQueue:
		_, err = lookUpOnce(p.queues, destination, t.lookUp)
	case d.DestinationType == toExchange:
		_, err = lookUpOnce(p.exchanges, destination, t.findExchange)
	default:
		err = precondition("destination_type must be queue or exchange")
	}
	routes := t.bus.Routes()
	p.bindingSteps = append(p.bindingSteps, func() error { return routes.Bind(p.k.sc, d.edge()) })
	return cmp.Or(err, d.edge().Check(source.Type))
}
