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

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
)

const (
	// problemsMax bounds the problems that a refused import lists.
	problemsMax = 1000
	// definitionBytesMax bounds what is decoded at a time. It has room for the largest arguments.
	definitionBytesMax = 160 << 10
	// The memory of an object in a plan and of a tag, besides their text, which the charge of the body covers.
	plannedBytes, tagBytes = 1 << 10, 32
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

	hosts map[string]bus.VirtualHost
	// The queues and exchanges that are planned or have been looked up, by name with the virtual host's prefix.
	queues    map[string]bus.Info
	exchanges map[string]bus.Routing

	memory  *frontend.RequestMemory
	charged int64

	problems []string
	failure  error // an error that stops the import, as opposed to a problem with one definition
}

func newImportPlan(k *apiCall, sections map[string][]byte) (*importPlan, error) {
	view, err := k.hosts.DryRun()
	return &importPlan{
		k: k, view: view, sections: sections, memory: k.s.deps.Gateway.Memory.For(k.client),
		hosts: map[string]bus.VirtualHost{}, queues: map[string]bus.Info{}, exchanges: map[string]bus.Routing{},
	}, err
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
	p.checkSections()
	checkEach(p, "vhosts", p.addHost)
	checkEach(p, "exchanges", p.addExchange)
	checkEach(p, "queues", p.addQueue)
	checkEach(p, "bindings", p.addBinding)
	if p.failure != nil || len(p.problems) == 0 {
		return p.failure
	}
	count := fmt.Sprint(len(p.problems))
	if len(p.problems) == problemsMax {
		count += " or more"
	}
	return &apiError{status: statusBadRequest, Kind: "bad_request", Problems: p.problems, Reason: fmt.Sprintf(
		"nothing was imported; %s of the definitions cannot be honoured, first %s", count, p.problems[0])}
}

func isList(text []byte) bool { return bytes.HasPrefix(text, []byte("[")) }

func checkEach[T any](p *importPlan, section string, add func(*T) error) {
	list := p.sections[section]
	if !isList(list) && !isEmptyJSON(list) {
		p.note(section, 0, "", precondition("the section must be a JSON array"))
		return
	}
	for i, text := range members(list) {
		if p.failure != nil || len(p.problems) == problemsMax {
			return
		}
		if len(text) > definitionBytesMax {
			p.note(section, i, "", precondition("a definition has at most %d bytes", definitionBytesMax))
			continue
		}
		var d T
		err := decodeJSON(text, &d)
		if err == nil {
			err = add(&d)
		}
		if err != nil {
			var label struct{ Name, User, Source string }
			_ = decodeJSON(text, &label) // the index identifies it too
			p.note(section, i, cmp.Or(label.Name, label.User, label.Source), err)
		}
	}
}

// note records why a definition cannot be honoured.
func (p *importPlan) note(section string, index int, name string, err error) {
	switch {
	case apiErrorOf(err).status == statusUnavailable:
		p.failure = err
	case len(p.problems) < problemsMax:
		p.problems = append(p.problems, fmt.Sprintf("%.40s[%d] %.260q: %.600s", section, index, name, refusal(err).Reason))
	}
}

func (p *importPlan) checkSections() {
	skipped := strings.Split(p.k.query.Get("skip"), ",")
	for i, section := range skipped {
		if slices.Contains(knownSections, section) {
			p.note("skip", i, section, precondition("only unsupported sections can be skipped"))
		}
	}
	for _, section := range slices.Sorted(maps.Keys(p.sections)) {
		if slices.Contains(knownSections, section) || slices.Contains(skipped, section) || isEmptyJSON(p.sections[section]) {
			continue
		}
		why := "unknown section; check its spelling"
		if instead := foreignSections[section]; instead != "" {
			why = "not supported; use " + instead
		}
		refused := precondition("%s, and leave it out with ?skip=%.40s", why, section)
		if isList(p.sections[section]) {
			checkEach(p, section, func(*json.RawMessage) error { return refused })
		} else {
			p.note(section, 0, "", refused)
		}
	}
}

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
	p.hosts[v.Name] = v // even if it is refused, so that what depends on it is not listed too
	_, err := p.view.Put(p.k.sc, v)
	return cmp.Or(d.check(), err)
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
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.checkName()); err != nil {
		return err
	}
	want, invalid := routingOf(d.method())
	found, err := lookUpOnce(p, p.exchanges, t, d.Name, t.findExchange)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, checkSameExchange(d.Name, want, found))
	}
	remember(p, p.exchanges, t, d.Name, want)
	return t.declareExchange(d.method())
}

func (p *importPlan) addQueue(d *queueDefinition) error {
	t, err := p.enter(d.VHost)
	if err := cmp.Or(err, d.check()); err != nil {
		return err
	}
	want, invalid := t.settingsOf(d.method())
	found, err := lookUpOnce(p, p.queues, t, d.Name, t.lookUp)
	if !errors.Is(err, bus.ErrNotFound) {
		return cmp.Or(invalid, err, checkSameQueue(want, found))
	}
	remember(p, p.queues, t, d.Name, bus.Info{Name: d.Name, Settings: want})
	if strings.HasPrefix(d.Name, reservedPrefix) {
		return errReserved("queue", d.Name)
	}
	_, _, err = t.create(d.Name, want)
	return cmp.Or(invalid, err)
}

func (p *importPlan) addBinding(d *bindingDefinition) error {
	t, err := p.enter(d.VHost)
	if err != nil {
		return err
	}
	source, err := lookUpOnce(p, p.exchanges, t, d.Source, t.findExchange)
	switch {
	case err != nil:
	case d.DestinationType == toQueue:
		_, err = lookUpOnce(p, p.queues, t, d.Destination, t.lookUp)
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
