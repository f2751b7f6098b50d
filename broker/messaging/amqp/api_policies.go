package amqp

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

var policyRoutes = slices.Concat(policyAPI{}.routes("policies"), policyAPI{operator: true}.routes("operator-policies"))

// policyDefinition is a policy in a request, or in a definitions file.
type policyDefinition struct {
	VHost      string     `json:"vhost"`
	Name       string     `json:"name"`
	Operator   bool       `json:"-"`
	Pattern    *string    `json:"pattern"` // an empty one matches every name, so it must not be the default
	ApplyTo    string     `json:"apply-to"`
	Priority   priority   `json:"priority"`
	Definition policyKeys `json:"definition"`
}

// priority is a whole number that may be written with a fraction. RabbitMQ takes 0.0 from a tool, and exports it so.
type priority int64

func (p *priority) UnmarshalJSON(text []byte) error {
	if json.Unmarshal(bytes.TrimSuffix(text, []byte(".0")), (*int64)(p)) != nil {
		return fmt.Errorf("the priority of a policy must be a whole number, not %.40s", text)
	}
	return nil
}

// policyKeys is a policy.Definition that is decoded only if it is small, because a map takes many times its text.
type policyKeys policy.Definition

func (keys *policyKeys) UnmarshalJSON(text []byte) error {
	const bytesMax = 16 << 10
	if len(text) > bytesMax || !keys.decode(text) {
		return precondition("the definition of a policy must be a JSON object of at most %d bytes", bytesMax)
	}
	return nil
}

// decode also takes a list of [key, value] pairs, which is how rabbitmqctl 4.0 exports the keys of an operator policy.
func (keys *policyKeys) decode(text []byte) (valid bool) {
	if !isList(text) {
		return json.Unmarshal(text, (*policy.Definition)(keys)) == nil
	}
	var pairs [][]json.RawMessage
	if json.Unmarshal(text, &pairs) != nil {
		return false
	}
	*keys = policyKeys{}
	for _, pair := range pairs {
		var name string
		if len(pair) != 2 || json.Unmarshal(pair[0], &name) != nil {
			return false
		}
		(*keys)[name] = pair[1]
	}
	return true
}

func definePolicy(vhost string, p *policy.Policy) policyDefinition {
	return policyDefinition{
		VHost: vhost, Name: p.Name, Operator: p.Operator, Pattern: new(p.Pattern), ApplyTo: p.ApplyTo,
		Priority: priority(p.Priority), Definition: policyKeys(p.Definition),
	}
}

func (d *policyDefinition) spec() (policy.Spec, error) {
	if d.Pattern == nil {
		return policy.Spec{}, precondition(`a policy needs a pattern; ".*" matches every name`)
	}
	return policy.Spec{
		Pattern: *d.Pattern, ApplyTo: cmp.Or(d.ApplyTo, "all"), Priority: int64(d.Priority),
		Definition: policy.Definition(d.Definition),
	}, nil
}

// harmless returns the policy's keys that have no effect in weir.
func (d *policyDefinition) harmless() []string { return policy.Definition(d.Definition).Harmless() }

func (d *policyDefinition) caveat() string { return policy.Definition(d.Definition).Caveat() }

func (d *policyDefinition) row() object {
	row := object{
		"vhost": d.VHost, "name": d.Name, "pattern": *d.Pattern, "apply-to": d.ApplyTo, "priority": d.Priority,
		"definition": d.Definition,
	}
	if harmless := d.harmless(); len(harmless) > 0 {
		row["harmless_keys"] = harmless
	}
	return row
}

// putPolicy creates or replaces a policy. In a dry run it only returns why that would fail.
func (t *topology) putPolicy(d *policyDefinition) (created bool, _ error) {
	spec, err := d.spec()
	if err != nil {
		return false, err
	}
	return t.bus.Policies().Put(t.sc, d.Operator, d.Name, spec)
}

// policies lists the ordinary policies or the operator policies in the virtual hosts of the request.
func (k *apiCall) policies(operator bool) ([]policyDefinition, error) {
	if err := k.beginListing(); err != nil {
		return nil, err
	}
	hosts := []bus.VirtualHost{k.vhost}
	if k.vhost.Name == "" {
		hosts = k.hosts.All()
	}
	list := []policyDefinition{}
	for _, v := range hosts {
		for _, p := range k.hosts.Enter(v).Policies().List(operator) {
			if err := k.admitListed(listedRowBytes); err != nil {
				return nil, err
			}
			list = append(list, definePolicy(v.Name, p))
		}
	}
	return list, nil
}

// effectiveDefinition is built only while it is written, so it adds no memory to the rows of a listing.
type effectiveDefinition struct{ selection bus.PolicySelection }

func (d effectiveDefinition) MarshalJSON() ([]byte, error) {
	return json.Marshal(d.selection.Definition())
}

// addPolicies completes the row of a queue or an exchange.
func addPolicies(row object, s bus.PolicySelection) {
	row["effective_policy_definition"] = effectiveDefinition{s}
	row["policy"] = nil
	row["operator_policy"] = nil
	if s.Policy != nil {
		row["policy"] = s.Policy.Name
	}
	if s.Operator != nil {
		row["operator_policy"] = s.Operator.Name
	}
}

// policyAPI serves the routes of one kind of policy.
type policyAPI struct{ operator bool }

func (api policyAPI) routes(root string) []apiRoute {
	one := root + "/:vhost/:name"
	return []apiRoute{
		{"GET", root, api.list}, {"GET", root + "/:vhost", api.list},
		{"GET", one, api.get}, {"PUT", one, api.put}, {"DELETE", one, api.delete},
	}
}

func (api policyAPI) list(k *apiCall) (any, error) {
	list, err := k.policies(api.operator)
	if err != nil {
		return nil, err
	}
	rows := make([]object, len(list))
	for i := range list {
		rows[i] = list[i].row()
	}
	return k.list(rows, nil)
}

func (api policyAPI) get(k *apiCall) (any, error) {
	p, err := k.bus.Policies().Get(api.operator, k.path["name"])
	if err != nil {
		return nil, err
	}
	d := definePolicy(k.vhost.Name, p)
	return d.row(), nil
}

func (api policyAPI) put(k *apiCall) (any, error) {
	d := policyDefinition{Operator: api.operator}
	if err := k.decode(&d); err != nil {
		return nil, err
	}
	d.Name = k.path["name"]
	created, err := k.putPolicy(&d)
	if caveat := d.caveat(); err == nil && caveat != "" {
		k.warn(caveat)
	}
	return k.stored(created, err)
}

func (api policyAPI) delete(k *apiCall) (any, error) {
	return nil, k.bus.Policies().Delete(k.sc, api.operator, k.path["name"])
}
