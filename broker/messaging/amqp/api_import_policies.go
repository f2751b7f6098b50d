package amqp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

const (
	// operatorComponent is that of the parameters which hold operator policies.
	operatorComponent = "operator_policy"
	// policyKeyBytes is the memory of a key of a planned policy, besides its text.
	policyKeyBytes = 96
)

type plannedPolicy struct {
	policyDefinition
	at      position
	in      *topology
	refused bool
}

// policyPlan is the part of an import that concerns policies. Only the policy with the highest priority applies to a
// queue. If that one were missing even for a moment, the next would apply, and its TTL or length limit could drop
// messages.
type policyPlan struct {
	plan *importPlan
	list []plannedPolicy
}

func (pp *policyPlan) addOrdinaryPolicy(text *json.RawMessage) error {
	var d policyDefinition
	malformed := decodeJSON(*text, &d)
	return pp.add(&d, malformed)
}

func (pp *policyPlan) add(d *policyDefinition, malformed error) error {
	p := pp.plan
	t, err := p.enter(d.VHost)
	switch {
	case err != nil:
		return cmp.Or(malformed, err)
	case malformed != nil:
		d.Priority = math.MaxInt64 // the priority may be what is unreadable
		err = malformed
	default:
		_, err = t.putPolicy(d)
	}
	p.charge(plannedBytes + policyKeyBytes*int64(len(d.Definition)))
	pp.list = append(pp.list, plannedPolicy{policyDefinition: *d, at: p.at, in: t, refused: err != nil})
	if harmless := d.harmless(); err == nil && len(harmless) > 0 {
		p.remark(fmt.Sprintf("the policy %q has harmless keys without effect: %s", d.Name, strings.Join(harmless, ", ")))
	}
	if caveat := d.caveat(); err == nil && caveat != "" {
		p.remark(fmt.Sprintf("the policy %q: %s", d.Name, caveat))
	}
	return err
}

func (pp *policyPlan) addOperatorPolicy(parameter *parameterDefinition) error {
	d := policyDefinition{Operator: true}
	malformed := decodeJSON(parameter.Value, &d)
	d.VHost = parameter.VHost
	d.Name = parameter.Name
	return pp.add(&d, malformed)
}

// matcher returns the test whether the policy is meant for a queue. A refused policy whose pattern is unreadable may be
// meant for any.
func (d *plannedPolicy) matcher() func(*bus.Info) bool {
	spec, incomplete := d.spec()
	if d.refused {
		spec.Definition = policy.Definition{"expires": json.RawMessage("1")} // a key that suits all queues
	}
	compiled, invalid := policy.New(policy.ID{Name: d.Name, Operator: d.Operator}, spec)
	return func(q *bus.Info) bool {
		switch {
		case incomplete != nil || invalid != nil:
			return true
		case isQuorum(q):
			return compiled.Matches(policy.QuorumQueues, q.Name)
		}
		return compiled.Matches(policy.ClassicQueues, q.Name)
	}
}

// dropReplaced keeps only the last policy of each name, as RabbitMQ does.
func (pp *policyPlan) dropReplaced() {
	seen := map[objectName]bool{}
	var kept []plannedPolicy
	for _, d := range slices.Backward(pp.list) {
		name := objectName{d.at.section, d.in.vhost.Name, d.Name}
		if !seen[name] {
			kept = append(kept, d)
		}
		seen[name] = true
	}
	pp.list = kept
}

// rank puts the policies that win first. It also leaves out each one that would take the place of a left-out policy at
// a queue of the import.
func (pp *policyPlan) rank() {
	p := pp.plan
	pp.dropReplaced()
	slices.SortStableFunc(pp.list, func(a, b plannedPolicy) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name))
	})
	if !p.partial || !slices.ContainsFunc(pp.list, func(d plannedPolicy) bool { return d.refused }) {
		return
	}
	names := slices.Sorted(maps.Keys(p.queues))
	winners := map[bool]map[string]*plannedPolicy{false: {}, true: {}} // by Operator, and then by queue
	for i := range pp.list {
		pp.claimQueues(&pp.list[i], names, winners[pp.list[i].Operator])
	}
}

func (pp *policyPlan) claimQueues(d *plannedPolicy, names []string, winners map[string]*plannedPolicy) {
	p := pp.plan
	matches := d.matcher()
	prefix := d.in.vhost.Prefix()
	hasEffect := len(d.harmless()) < len(d.Definition)
	first, _ := slices.BinarySearch(names, prefix)
	for _, name := range names[first:] {
		q := p.queues[name]
		switch winner := winners[name]; {
		case !strings.HasPrefix(name, prefix):
			return
		case name[len(prefix):] != q.Name || !matches(&q):
		case winner == nil:
			winners[name] = d
		case winner.refused && !d.refused && hasEffect:
			d.refused = true
			p.note(d.at, d.Name, precondition("it would apply to the queue %q in place of the policy %q, which is left out",
				q.Name, winner.Name))
		}
	}
}

// apply stores the policies of each virtual host together.
func (pp *policyPlan) apply() error {
	return pp.inEachHost(func(ps bus.Policies, list []bus.NamedPolicy) error { return ps.PutAll(pp.plan.k.sc, list) })
}

// inEachHost calls do with the accepted policies of each virtual host, until it fails.
func (pp *policyPlan) inEachHost(do func(bus.Policies, []bus.NamedPolicy) error) error {
	byHost := map[string][]bus.NamedPolicy{}
	for _, d := range pp.list {
		if d.refused {
			continue
		}
		spec, _ := d.spec() // the plan has checked it
		vhost := d.in.vhost.Name
		byHost[vhost] = append(byHost[vhost], bus.NamedPolicy{Operator: d.Operator, Name: d.Name, Spec: spec})
	}
	for _, vhost := range slices.Sorted(maps.Keys(byHost)) {
		if err := do(pp.plan.k.hosts.Enter(bus.VirtualHost{Name: vhost}).Policies(), byHost[vhost]); err != nil {
			return err
		}
	}
	return nil
}

// exportPolicies adds the ordinary policies to an export, and the operator policies as its parameters.
func (k *apiCall) exportPolicies(export object) error {
	ordinary, err := k.policies(false)
	if err != nil {
		return err
	}
	operators, err := k.policies(true)
	export["policies"] = listOf(ordinary)
	export["parameters"] = lazyList{len(operators), func(i int) any {
		d := &operators[i]
		spec, _ := d.spec() // a stored policy has a pattern
		return object{"component": operatorComponent, "vhost": d.VHost, "name": d.Name, "value": spec}
	}}
	return err
}
