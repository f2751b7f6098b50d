package bus

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// policyBytesMax keeps a command that stores policies below the 1 MiB of a record in the controllers' log.
const policyBytesMax = 900 << 10

// PolicySelection is policy.Selection.
type PolicySelection = policy.Selection

// Policies is a Client's view of the policies of its virtual host, as this broker knows them. Routes.Sync makes that
// current. policy_rights.go has the permissions that each call needs.
type Policies struct {
	c      Client
	stored queueing.Policies
}

// Policies returns those of the client's virtual host.
func (c Client) Policies() Policies { return Policies{c, c.service.Policies()} }

// PolicyVersion changes whenever a policy does. It takes no lock.
func (b *Bus) PolicyVersion() uint64 { return b.service.Policies().Table().Version() }

// PoliciesOf returns the policies of a queue that has its ID. They are at least as new as an earlier PolicyVersion.
func (b *Bus) PoliciesOf(q Queue) PolicySelection {
	return b.service.Policies().OfQueue(q.ID)
}

// PoliciesApplied reports whether PoliciesOf is cheap. If not, the task of the queue's tenant will make it so.
func (b *Bus) PoliciesApplied(q Queue) bool { return b.service.Policies().AreApplied(q.ID) }

func (ps Policies) scope() policy.Scope {
	return policy.Scope{Tenant: ps.c.client.Namespace, HostPrefix: ps.c.hostPrefix}
}

func (ps Policies) id(operator bool, name string) policy.ID {
	return policy.ID{Scope: ps.scope(), Operator: operator, Name: name}
}

// OfExchange returns the policies of an exchange that the client may describe.
func (ps Policies) OfExchange(name string) PolicySelection {
	return ps.stored.Table().ForExchange(ps.c.stored(name))
}

// List returns the ordinary policies or the operator policies that the client may see.
func (ps Policies) List(operator bool) []*policy.Policy {
	hidden := func(p *policy.Policy) bool { return !ps.maySee(p) }
	return slices.DeleteFunc(ps.stored.Table().List(ps.scope(), operator), hidden)
}

// Get returns one of those that List does.
func (ps Policies) Get(operator bool, name string) (*policy.Policy, error) {
	p := ps.stored.Table().Get(ps.id(operator, name))
	if p == nil || !ps.maySee(p) {
		return nil, queuedef.NotFound("policy", name)
	}
	return p, nil
}

// Put creates or replaces a policy, and returns once it applies to every queue. In a dry run it only returns why it
// would fail.
func (ps Policies) Put(sc *host.Scope, operator bool, name string, spec policy.Spec) (created bool, _ error) {
	p, err := ps.compile(sc, NamedPolicy{Operator: operator, Name: name, Spec: spec})
	if err != nil {
		return false, err
	}
	if ps.c.dryRun != nil {
		return false, ps.checkPut(p, ps.stored.Table(), ps.c.dryRun.PolicyRoom)
	}
	before, err := ps.putTogether(sc, []*policy.Policy{p})
	return err == nil && before.Get(p.ID) == nil, err
}

// NamedPolicy is an element of PutAll.
type NamedPolicy struct {
	Operator bool
	Name     string
	Spec     policy.Spec
}

// CheckSize refuses a list that PutAll cannot store in one change.
func (ps Policies) CheckSize(list []NamedPolicy) error {
	const framingBytes = 32
	size := 0
	for _, named := range list {
		spec, err := json.Marshal(named.Spec)
		if err != nil {
			return queuedef.Invalid("the policy %q: %v", named.Name, err)
		}
		size += framingBytes + len(ps.id(named.Operator, named.Name).EntityName()) + len(spec)
	}
	if size > policyBytesMax {
		return queuedef.Invalid("the policies of the virtual host %q have %d KiB, and only %d KiB can take effect together; "+
			"use several imports, and keep the policies of each queue in one", ps.c.hostName, size>>10, policyBytesMax>>10)
	}
	return nil
}

// PutAll is Put for a list of distinct policies that has passed CheckSize, and has no dry run. They take effect in one
// change, because one alone may drop the messages that another would save.
func (ps Policies) PutAll(sc *host.Scope, list []NamedPolicy) error {
	var compiled []*policy.Policy
	for _, named := range list {
		p, err := ps.compile(sc, named)
		if err != nil {
			return err
		}
		compiled = append(compiled, p)
	}
	_, err := ps.putTogether(sc, compiled)
	return err
}

func (ps Policies) compile(sc *host.Scope, named NamedPolicy) (*policy.Policy, error) {
	if err := ps.c.admit(sc); err != nil {
		return nil, err
	}
	p, err := policy.New(ps.id(named.Operator, named.Name), named.Spec)
	if err != nil {
		return nil, queuedef.Invalid("%v", err)
	}
	return p, nil
}

// putTogether stores policies in one change, and returns the table that they have changed.
func (ps Policies) putTogether(sc *host.Scope, list []*policy.Policy) (*policy.Table, error) {
	for {
		table := ps.stored.Table()
		room := table.Room()
		var entities []*metadatapb.Entity
		for _, p := range list {
			if err := ps.checkPut(p, table, room); err != nil {
				return nil, err
			}
			if err := ps.storePredefinedExchanges(sc, p); err != nil {
				return nil, err
			}
			entities = append(entities, p.Entity())
		}
		if err := ps.stored.Store(sc, ps.scope(), table, entities...); !errors.Is(err, queueing.ErrPoliciesChanged) {
			return table, ps.finish(sc, "Put", err, list...)
		}
	}
}

func (ps Policies) checkPut(p *policy.Policy, table *policy.Table, room *policy.Room) error {
	call := policyCall("Put", p)
	if old := table.Get(p.ID); old != nil {
		if err := ps.authorizeReach(call, old); err != nil {
			return err
		}
	}
	if err := ps.authorizeReach(call, p); err != nil {
		return err
	}
	if err := ps.authorizeDestinations(call, p); err != nil {
		return err
	}
	return ps.stored.Admit(p, room)
}

// storePredefinedExchanges lets those without a binding, which are not stored yet, have an alternate exchange.
func (ps Policies) storePredefinedExchanges(sc *host.Scope, p *policy.Policy) error {
	for _, name := range Predefined() {
		if p.Settings.AlternateExchange == "" || !p.Matches(policy.Exchanges, name) {
			continue
		}
		if err := ps.c.Routes().storePredefined(sc, ps.c.stored(name)); err != nil {
			return err
		}
	}
	return nil
}

// Delete removes a policy, and returns once it applies to no queue.
func (ps Policies) Delete(sc *host.Scope, operator bool, name string) error {
	if err := ps.c.admit(sc); err != nil {
		return err
	}
	for {
		table := ps.stored.Table()
		p := table.Get(ps.id(operator, name))
		if p == nil { // the client may be repeating a deletion that not every leader had confirmed
			return cmp.Or(ps.c.hide(ps.stored.AwaitLeaders(sc, ps.scope())), queuedef.NotFound("policy", name))
		}
		if err := ps.authorizeReach(policyCall("Delete", p), p); err != nil {
			return err
		}
		if err := ps.stored.Store(sc, p.Scope, table, p.Removal()); !errors.Is(err, queueing.ErrPoliciesChanged) {
			return ps.finish(sc, "Delete", err, p)
		}
	}
}

// finish logs the outcome of storing a change, and waits for it to take effect.
func (ps Policies) finish(sc *host.Scope, verb string, outcome error, changed ...*policy.Policy) error {
	for _, p := range changed {
		ps.c.logChange(policyCall(verb, p), p.Prefix()+p.Name, p.String(), outcome)
	}
	if outcome != nil {
		return ps.c.hide(outcome)
	}
	return ps.c.hide(ps.stored.AwaitLeaders(sc, ps.scope()))
}

// policyCall returns the name of a call in the logs.
func policyCall(verb string, p *policy.Policy) string {
	if p.Operator {
		return verb + "OperatorPolicy"
	}
	return verb + "Policy"
}
