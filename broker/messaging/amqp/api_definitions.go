package amqp

import (
	"bytes"
	"encoding/json"
	"errors"
	"iter"
	"mime"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// knownSections cannot be skipped: they are the topology, or only describe the export.
var knownSections = []string{
	"vhosts", "queues", "exchanges", "bindings", "rabbit_version", "rabbitmq_version", "product_name", "product_version",
	"rabbitmq_definition_format", "original_cluster_name", "original_vhost_name", "explanation", "description", "metadata",
}

// optionalSections are imported as far as weir has a counterpart, unless the parameter skip names them.
var optionalSections = []string{
	"users", "permissions", "topic_permissions", "policies", "parameters", "global_parameters",
}

// objectName identifies a queue or an exchange.
type objectName struct{ kind, vhost, name string }

// exportDefinitions leaves out what no import could declare: exclusive and server-named queues, and other protocols'.
func exportDefinitions(k *apiCall) (any, error) {
	inv, err := k.inventory(true, everyBinding)
	queues, private := []queueDefinition{}, map[objectName]bool{}
	for _, q := range inv.queues {
		switch d := q.define(); {
		case bool(d.Exclusive) || strings.HasPrefix(d.Name, reservedPrefix):
			private[objectName{toQueue, d.VHost, d.Name}] = true
		case q.Attributes[typeAttribute] != "":
			queues = append(queues, d)
		}
	}
	bindings := slices.DeleteFunc(inv.bindings, func(d *bindingDefinition) bool {
		return private[objectName{d.DestinationType, d.VHost, d.Destination}]
	})
	export := object{
		"rabbit_version": rabbitVersion, "rabbitmq_version": rabbitVersion, "product_name": "weir",
		"queues": listOf(queues), "exchanges": listOf(inv.exchanges), "bindings": listOf(bindings),
	}
	if name := k.query.Get("download"); name != "" {
		k.setHeader("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	}
	if k.vhost.Name == "" {
		export["vhosts"] = inv.hostRows()
		export["users"] = lazyList{} // some clients require these sections
		export["permissions"] = lazyList{}
	}
	if err != nil {
		return nil, err
	}
	return export, k.exportPolicies(export)
}

// members yields the elements of a valid JSON array, or the names and values of an object in turn. It copies nothing:
// definitions that are decoded all at once take many times the memory that their request is charged.
func members(text []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		n, start, depth, quoted := 0, 1, 0, false
		for i := 1; i < len(text); i++ {
			switch c := text[i]; {
			case c == '\\':
				i++
			case c == '"':
				quoted = !quoted
			case quoted:
			case c == '[' || c == '{':
				depth++
			case depth > 0 && (c == ']' || c == '}'):
				depth--
			case depth == 0 && (c == ',' || c == ':' || c == ']' || c == '}'):
				member := bytes.TrimSpace(text[start:i])
				if len(member) == 0 || !yield(n, member) {
					return
				}
				n, start = n+1, i+1
			}
		}
	}
}

// sectionsOf splits a JSON object into its top-level values, by name. The values refer to body.
func sectionsOf(body []byte) (map[string][]byte, error) {
	const sectionsMax = 64
	if err := decodeJSON(body, &struct{}{}); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(body, []byte("{")) {
		return nil, precondition("the body must be a JSON object of definitions")
	}
	sections, name := map[string][]byte{}, ""
	for i, member := range members(body) {
		switch {
		case i%2 == 0:
			_ = json.Unmarshal(member, &name) // it is a valid string
		case sections[name] != nil:
			return nil, precondition("the section %.40q appears twice; merge them", name)
		case len(sections) == sectionsMax:
			return nil, precondition("the body has more than %d sections, which no definitions have", sectionsMax)
		default:
			sections[name] = member
		}
	}
	return sections, nil
}

// importDefinitions checks all definitions, and applies them only if all pass. A partial import applies those that
// pass. It decodes each one twice, once for each pass, instead of keeping them in memory.
func importDefinitions(k *apiCall) (any, error) {
	sections, err := sectionsOf(k.text())
	if err != nil {
		return nil, err
	}
	p := newImportPlan(k, sections)
	defer p.release()
	if err := p.check(); err != nil {
		return nil, err
	}
	if err := k.admitListed(p.report.bytes); err != nil {
		return nil, err
	}
	p.view = k.hosts // the dry run is over
	applyEach(p, "vhosts", p.applyHost)
	applyEach(p, "exchanges", p.applyExchange)
	applyEach(p, "queues", p.applyQueue)
	applyEach(p, "bindings", p.applyBinding)
	if p.failure == nil { // after the bindings, so that the dead letters which a policy causes have somewhere to go
		p.failure = p.policies.apply()
	}
	if p.failure == nil {
		p.failure = p.access.apply()
	}
	if p.failure != nil {
		refused := *apiErrorOf(p.failure)
		refused.Reason = "the import is incomplete, and can be repeated: " + refused.Reason
		return nil, &refused
	}
	if p.partial || len(p.report.Notes) > 0 {
		return p.report.response(), nil
	}
	return nil, nil
}

// applyEach applies the definitions of a section, callsAtOnce at a time. It does nothing once p.failure is set.
func applyEach[T any](p *importPlan, section string, apply func(*T) error) {
	round := make([][]byte, 0, 8*callsAtOnce)
	flush := func() {
		if p.failure == nil {
			p.failure = fanout.Each(p.k.sc, p.k.s.h, len(round), callsAtOnce, func(_ *host.Scope, i int) error {
				var d T
				_ = json.Unmarshal(round[i], &d) // the plan has checked it
				return apply(&d)
			})
		}
		round = round[:0]
	}
	for i, text := range members(p.section(section)) {
		if p.leftOut[position{section, i}] {
			continue
		}
		round = append(round, text)
		if len(round) == cap(round) {
			flush()
		}
	}
	flush()
}

func (p *importPlan) applyHost(d *hostDefinition) error {
	_, err := p.view.Put(p.k.sc, p.hosts[p.view.Canonical(d.Name)])
	return err
}

func (p *importPlan) applyExchange(d *exchangeDefinition) error {
	t, err := p.enter(d.VHost)
	if err != nil {
		return err
	}
	if _, err := t.findExchange(d.Name); !errors.Is(err, bus.ErrNotFound) { // one that exists needs no right to create
		return err
	}
	return t.declareExchange(d.method())
}

func (p *importPlan) applyQueue(d *queueDefinition) error {
	t, err := p.enter(d.VHost)
	if err == nil {
		_, _, err = t.ensure(d.method())
	}
	return err
}

func (p *importPlan) applyBinding(d *bindingDefinition) error {
	t, err := p.enter(d.VHost)
	if err != nil {
		return err
	}
	return t.bus.Routes().Bind(t.sc, d.edge())
}
