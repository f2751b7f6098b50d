package amqp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

const (
	// definitionBytesMax bounds what is decoded at a time. It has room for the largest arguments.
	definitionBytesMax = 160 << 10
	// The memory of an object in a plan and of a tag, besides their text, which the charge of the body covers.
	plannedBytes, tagBytes = 1 << 10, 32

	serverNamedPrefix = reservedPrefix + "gen-"
)

var errPlanTooLarge = &apiError{
	status: statusTooLarge, Kind: "bad_request",
	Reason: "nothing was imported; the broker has too little memory for so many objects: split them, or raise --memory",
}

// importPlan checks definitions against each other, against what exists, and against rights and limits.
type importPlan struct {
	k        *apiCall
	view     bus.Hosts // a dry run until all definitions are checked, and then the real thing
	sections map[string][]byte
	skipped  []string // sections
	partial  bool     // a problem leaves out its definition, instead of refusing all

	hosts map[string]bus.VirtualHost
	// The queues and exchanges that are planned or have been looked up, by name with the virtual host's prefix.
	queues    map[string]bus.Info
	exchanges map[string]bus.Routing

	memory  *frontend.RequestMemory
	charged int64

	access   accessPlan
	report   importReport
	policies policyPlan
	at       position // of the definition that is being checked
	leftOut  map[position]bool
	failure  error // an error that stops the import, as opposed to a problem with one definition
}

func newImportPlan(k *apiCall, sections map[string][]byte) *importPlan {
	p := &importPlan{
		k: k, view: k.hosts.DryRun(), sections: sections, memory: k.s.deps.Gateway.Memory.For(k.client),
		hosts: map[string]bus.VirtualHost{}, queues: map[string]bus.Info{}, exchanges: map[string]bus.Routing{},
		skipped: strings.Split(k.query.Get("skip"), ","), partial: k.asks("partial"), leftOut: map[position]bool{},
	}
	p.access.plan = p
	p.policies.plan = p
	return p
}

// section returns the text of a section, or nil if it is missing or skipped.
func (p *importPlan) section(name string) []byte {
	if slices.Contains(p.skipped, name) {
		return nil
	}
	return p.sections[name]
}

// charge takes request memory for the plan, or sets p.failure. A plan may take half of what one request may. charge
// must not wait, because the request already holds the memory of its body.
func (p *importPlan) charge(size int64) {
	switch doubled := 2 * (p.charged + size); {
	case p.memory.Charge(doubled) < doubled:
		p.failure = errPlanTooLarge
	case !p.memory.TryAcquire(size):
		p.failure = errBusy
	default:
		p.charged += size
	}
}

func (p *importPlan) release() {
	if p.charged > 0 {
		p.memory.Release(p.charged)
	}
}

// check tries all definitions in the dry run, and returns their problems as one error. It changes nothing.
func (p *importPlan) check() error {
	for i, section := range p.skipped {
		if slices.Contains(knownSections, section) {
			p.note(position{"skip", i}, section, precondition("this section cannot be skipped"))
			return &apiError{
				status: statusBadRequest, Kind: "bad_request", Problems: p.report.Problems,
				Reason: "nothing was imported; skip takes " + strings.Join(optionalSections, ", ") + " and unknown sections",
			}
		}
	}
	p.checkSections()
	checkEach(p, "vhosts", p.addHost)
	checkEach(p, "policies", p.policies.addOrdinaryPolicy)
	checkEach(p, "exchanges", p.addExchange)
	checkEach(p, "queues", p.addQueue)
	checkEach(p, "bindings", p.addBinding)
	checkEach(p, "parameters", p.addParameter)
	p.policies.rank()
	if err := p.policies.inEachHost(bus.Policies.CheckSize); err != nil {
		return err
	}
	checkEach(p, "global_parameters", checkGlobalParameter)
	p.access.check()
	if p.failure != nil || p.partial || len(p.report.Problems) == 0 {
		return p.failure
	}
	return p.report.refusal()
}

// errBuiltIn marks a definition of something that RabbitMQ creates or names by itself. The import passes over it.
var errBuiltIn = errors.New("built in")

func isList(text []byte) bool { return bytes.HasPrefix(text, []byte("[")) }

func checkEach[T any](p *importPlan, section string, add func(*T) error) {
	list := p.section(section)
	if !isList(list) && !isEmptyJSON(list) {
		p.note(position{section, 0}, "", precondition("the section must be a JSON array"))
		p.skipped = append(p.skipped, section)
		return
	}
	for i, text := range members(list) {
		if p.stopped() {
			return
		}
		p.at = position{section, i}
		if len(text) > definitionBytesMax {
			p.note(p.at, "", precondition("a definition has at most %d bytes", definitionBytesMax))
			continue
		}
		var d T
		err := decodeJSON(text, &d)
		if err == nil {
			err = add(&d)
		}
		if errors.Is(err, errBuiltIn) {
			p.charge(lineBytes)
			p.leftOut[p.at] = true
		} else if err != nil {
			var label struct{ Name, User, Source string }
			_ = decodeJSON(text, &label) // the index identifies it too
			p.note(p.at, cmp.Or(label.Name, label.User, label.Source), err)
		}
	}
}

// checkSections reports the sections that weir does not import at all.
func (p *importPlan) checkSections() {
	for _, section := range slices.Sorted(maps.Keys(p.sections)) {
		text := p.section(section)
		if slices.Contains(knownSections, section) || slices.Contains(optionalSections, section) || isEmptyJSON(text) {
			continue
		}
		refused := precondition("unknown section; check its spelling")
		if section == "limits" {
			refused = errHostLimits
		}
		if isList(text) {
			checkEach(p, section, func(*json.RawMessage) error { return refused })
		} else {
			p.note(position{section, 0}, "", refused)
		}
	}
}

// plans reports whether later definitions may depend on one whose check had this outcome. If a problem refuses the
// whole import they may, so that only causes are listed. A partial import has to leave them out too.
func (p *importPlan) plans(outcome error) bool { return outcome == nil || !p.partial }

func (p *importPlan) addHost(d *hostDefinition) error {
	if p.k.vhost.Name != "" {
		return precondition("import virtual hosts at /api/definitions")
	}
	v := d.virtualHost()
	v.Name = p.view.Canonical(v.Name)
	if old, missing := p.view.Get(v.Name); missing == nil {
		v.QueueType = cmp.Or(v.QueueType, old.QueueType)
	}
	p.charge(plannedBytes + tagBytes*int64(len(v.Tags)))
	_, err := p.view.Put(p.k.sc, v)
	if p.plans(err) {
		p.hosts[v.Name] = v
	}
	if unsupported := d.check(); err == nil && unsupported != nil {
		return partlyError{unsupported}
	}
	return err
}

// enter returns the topology of a definition's virtual host. If the request's path names a virtual host, that one
// replaces the definition's.
func (p *importPlan) enter(vhost string) (_ *topology, err error) {
	name := p.view.Canonical(cmp.Or(p.k.vhost.Name, vhost))
	v, planned := p.hosts[name]
	switch {
	case name == "":
		err = precondition("it needs a vhost")
	case !planned:
		v, err = p.view.Get(name)
	}
	return &topology{sc: p.k.sc, bus: p.view.Enter(v), vhost: v}, err
}

func remember[T any](p *importPlan, known map[string]T, t *topology, name string, object T) {
	p.charge(plannedBytes)
	known[t.vhost.Prefix()+name] = object
}

// lookUpOnce returns what is planned under a name, or else what exists.
func lookUpOnce[T any](
	p *importPlan, known map[string]T, t *topology, name string, lookUp func(string) (T, error),
) (T, error) {
	if found, ok := known[t.vhost.Prefix()+name]; ok {
		return found, nil
	}
	found, err := lookUp(name)
	if err == nil {
		remember(p, known, t, name, found)
	}
	return found, err
}

func (p *importPlan) addExchange(d *exchangeDefinition) error {
	if d.Name == "amq.rabbitmq.log" || d.Name == "amq.rabbitmq.trace" {
		return errBuiltIn
	}
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.checkName()); err != nil {
		return err
	}
	want, invalid := t.routingOf(d.method())
	found, err := lookUpOnce(p, p.exchanges, t, d.Name, t.findExchange)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, t.checkSameExchange(d.Name, want, found))
	}
	err = t.declareExchange(d.method())
	if p.plans(err) {
		remember(p, p.exchanges, t, d.Name, want)
	}
	return err
}

func (p *importPlan) addQueue(d *queueDefinition) error {
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.check()); err != nil {
		return err
	}
	want, invalid := t.settingsOf(d.method())
	found, err := lookUpOnce(p, p.queues, t, d.Name, t.lookUp)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, t.checkSameQueue(want, found))
	}
	switch {
	case strings.HasPrefix(d.Name, serverNamedPrefix):
		p.remark("server-named queues and their bindings are not imported; their clients declare new ones")
		return errBuiltIn
	case strings.HasPrefix(d.Name, reservedPrefix):
		err = errReserved("queue", d.Name)
	case string(d.method().Args.Get("x-queue-type").Data) == "stream":
		err = precondition("weir has no streams; use a Kafka topic")
	case invalid != nil:
		err = invalid
	default:
		_, _, err = t.create(d.Name, want)
	}
	if p.plans(err) {
		remember(p, p.queues, t, d.Name, bus.Info{Name: d.Name, Settings: want})
	}
	return err
}

func (p *importPlan) addBinding(d *bindingDefinition) error {
	if d.Source == "" && d.DestinationType == toQueue && d.Key == d.Destination {
		return errBuiltIn
	}
	t, err := p.enter(d.VHost)
	if err != nil {
		return err
	}
	source, err := lookUpOnce(p, p.exchanges, t, d.Source, t.findExchange)
	switch {
	case err != nil:
	case d.DestinationType == toQueue:
		_, err = lookUpOnce(p, p.queues, t, d.Destination, t.lookUp)
		if errors.Is(err, bus.ErrNotFound) && strings.HasPrefix(d.Destination, serverNamedPrefix) {
			return errBuiltIn
		}
	case d.DestinationType == toExchange:
		_, err = lookUpOnce(p, p.exchanges, t, d.Destination, t.findExchange)
	default:
		err = precondition("destination_type must be queue or exchange")
	}
	if err := cmp.Or(err, d.edge().Check(source.Type)); err != nil {
		return err
	}
	return t.bus.Routes().Bind(t.sc, d.edge())
}
