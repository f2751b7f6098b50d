package policy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/messaging/policy/pattern"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// EntityKind is that of policies.
const EntityKind = metadatapb.EntityKind_ENTITY_KIND_POLICY

const (
	entitySetting = "policy"
	nameBytesMax  = 255     // as for every name of AMQP
	specBytesMax  = 8 << 10 // as JSON
)

// Scope is one virtual host of one tenant: the prefix of its stored names.
type Scope struct {
	Tenant     tenant.Namespace
	HostPrefix string
}

// Prefix returns the beginning of the stored names in the scope.
func (s Scope) Prefix() string { return string(s.Tenant) + s.HostPrefix }

// Locate returns the scope of a stored name, and the name that clients use there.
func Locate(stored string) (_ Scope, name string) {
	s := Scope{Tenant: tenant.Of(stored)}
	s.HostPrefix = topicconfig.HostPrefixOf(s.Tenant.Strip(stored))
	return s, stored[len(s.Tenant)+len(s.HostPrefix):]
}

// ID identifies a policy. Operator policies have names of their own.
type ID struct {
	Scope
	Operator bool
	Name     string
}

// The words between the scope and the name of a policy, in the name of its entity.
const (
	ordinaryMark = "/policy/"
	operatorMark = "/operator/"
)

// EntityName returns the name under which the policy is stored.
func (id ID) EntityName() string {
	if id.Operator {
		return id.Prefix() + operatorMark + id.Name
	}
	return id.Prefix() + ordinaryMark + id.Name
}

// Removal returns the change of the metadata that deletes the policy.
func (id ID) Removal() *metadatapb.Entity {
	return metadata.NewEntity(EntityKind, id.EntityName(), nil)
}

// Target is a set of the kinds of objects that policies apply to.
type Target uint8

// The kinds.
const (
	ClassicQueues Target = 1 << iota
	QuorumQueues
	Exchanges

	Queues = ClassicQueues | QuorumQueues
)

// applyTo has the values of Spec.ApplyTo. weir has no streams, so a policy for them applies to nothing.
var applyTo = map[string]Target{
	"all": Queues | Exchanges, "queues": Queues, "exchanges": Exchanges,
	"classic_queues": ClassicQueues, "quorum_queues": QuorumQueues, "streams": 0,
}

// Spec is a policy as its user has written it, and as it is stored.
type Spec struct {
	Pattern    string     `json:"pattern"`
	ApplyTo    string     `json:"apply-to"`
	Priority   int64      `json:"priority"`
	Definition Definition `json:"definition"`
}

// Policy is a valid policy. It is immutable.
type Policy struct {
	ID
	Spec
	Settings Settings
	// Targets is ApplyTo without the types of queues that RabbitMQ does not give one of the keys.
	Targets Target

	pattern *pattern.Pattern
	encoded string
}

// New checks a policy. Its error is meant for the user.
func New(id ID, spec Spec) (*Policy, error) {
	targets, known := applyTo[spec.ApplyTo]
	encoded, err := json.Marshal(spec)
	switch {
	case err != nil:
		return nil, err
	case id.Name == "" || len(id.Name) > nameBytesMax || !utf8.ValidString(id.Name):
		return nil, fmt.Errorf("the name of a policy must be 1 to %d bytes of UTF-8", nameBytesMax)
	case len(encoded) > specBytesMax:
		return nil, fmt.Errorf("the policy has %d bytes; the limit is %d", len(encoded), specBytesMax)
	case !known:
		return nil, fmt.Errorf(
			"apply-to is %.40q; use all, queues, classic_queues, quorum_queues, streams or exchanges", spec.ApplyTo)
	}
	p := &Policy{ID: id, Spec: spec, Targets: targets &^ spec.Definition.excluded(), encoded: string(encoded)}
	p.pattern, err = pattern.Compile(spec.Pattern)
	if err != nil {
		return nil, fmt.Errorf("the pattern %.100q is not a supported regular expression: %w", spec.Pattern, err)
	}
	p.Settings, err = spec.Definition.decode(id.Operator)
	if err != nil {
		return nil, err
	}
	return p, nil
}

// Entity returns the change of the metadata that stores the policy.
func (p *Policy) Entity() *metadatapb.Entity {
	return metadata.NewEntity(EntityKind, p.EntityName(), []metadata.Config{{Key: entitySetting, Value: p.encoded}})
}

// Decode is the inverse of Entity.
func Decode(row Row) (*Policy, error) {
	scope, rest := Locate(row.Name)
	id := ID{Scope: scope, Operator: strings.HasPrefix(rest, operatorMark)}
	id.Name = strings.TrimPrefix(row.Name, id.EntityName())
	if id.EntityName() != row.Name {
		return nil, errors.New("the entity's name is not that of a policy")
	}
	var spec Spec
	if err := json.Unmarshal([]byte(row.Value), &spec); err != nil {
		return nil, err
	}
	return New(id, spec)
}

// String returns the Spec as JSON.
func (p *Policy) String() string { return p.encoded }

// Reach returns a text that begins every name that the policy can match, and whether it matches only that name.
func (p *Policy) Reach() (prefix string, exact bool) { return p.pattern.Prefix() }

// Matches reports whether the policy is a candidate for an object of its scope.
func (p *Policy) Matches(kind Target, name string) bool {
	return p.Targets&kind != 0 && p.pattern.Matches(name)
}

// memory estimates the heap that the policy takes on each broker, with its entity. It is 0 for nil.
func (p *Policy) memory() int {
	const fixedBytes, copies, instructionBytes = 1024, 4, 96
	if p == nil {
		return 0
	}
	return fixedBytes + copies*(len(p.Name)+len(p.encoded)) + instructionBytes*p.pattern.Instructions()
}

// compareRanks puts the policy that wins first. RabbitMQ leaves a tie undefined, but brokers must agree.
func compareRanks(a, b *Policy) int {
	return cmp.Or(cmp.Compare(b.Priority, a.Priority), strings.Compare(a.Name, b.Name))
}

// Row is a stored policy.
type Row struct{ Name, Value string }

// Rows copies the stored policies, so that they can be compiled after the read of the metadata has ended.
func Rows(entities *metadata.Entities) []Row {
	names := entities.Names(EntityKind)
	rows := make([]Row, 0, len(names))
	for _, name := range names {
		rows = append(rows, Row{name, entities.Get(EntityKind, name)[0].Value})
	}
	return rows
}
