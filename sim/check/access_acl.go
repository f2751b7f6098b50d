package check

import (
	"slices"
	"strings"
)

// ACL is one binding, with the numbers of the Kafka protocol. In a filter, a zero field matches everything.
type ACL struct {
	Resource   ResourceType `json:"resource,omitempty"`
	Pattern    PatternType  `json:"pattern,omitempty"`
	Name       string       `json:"name,omitempty"`
	Principal  string       `json:"principal,omitempty"`
	Host       string       `json:"host,omitempty"`
	Operation  ACLOperation `json:"operation,omitempty"`
	Permission Permission   `json:"permission,omitempty"`
}

// The enumerations of an ACL.
type (
	ResourceType int8
	PatternType  int8
	ACLOperation int8
	Permission   int8
)

// The resource types.
const (
	OnTopic ResourceType = iota + 2
	OnGroup
	OnCluster
	OnTransactionalID
)

// The pattern types. PatternMatch is for filters: it selects the ACLs that apply to a name.
const (
	PatternMatch PatternType = iota + 2
	PatternLiteral
	PatternPrefixed
)

// The operations.
const (
	MayAll ACLOperation = iota + 2
	MayRead
	MayWrite
	MayCreate
	MayDelete
	MayAlter
	MayDescribe
	MayClusterAction
	MayDescribeConfigs
	MayAlterConfigs
	MayIdempotentWrite
)

// The permissions.
const (
	Deny Permission = iota + 2
	Allow
)

// ClusterResource is the name of the cluster in an ACL.
const ClusterResource = "kafka-cluster"

// Kafka's error codes for a denial.
const (
	TopicDenied           = 29
	GroupDenied           = 30
	ClusterDenied         = 31
	TransactionalIDDenied = 53
)

// Decision is how a broker authorized a request, or one topic of it. The sender is no super user.
type Decision struct {
	Visit
	User string `json:"user"`
	Host string `json:"host"`
	API  string `json:"api"` // a key of apiRules

	// The resources. One is empty if the request or its response did not have it.
	Topic           string `json:"topic,omitempty"`
	Group           string `json:"group,omitempty"`
	TransactionalID string `json:"transactional_id,omitempty"`

	Denial int16 `json:"denial,omitempty"` // the error code, or 0 if it was not denied
	// Operations is the authorized-operations field for the last resource of the API's rules, or 0.
	Operations int32 `json:"operations,omitempty"`
	Value      Value `json:"value,omitempty"`   // that it produced
	Applied    bool  `json:"applied,omitempty"` // a super user saw its effect
}

func (f *ACL) selects(b *ACL) bool {
	named := (f.Pattern == 0 || f.Pattern == b.Pattern) && (f.Name == "" || f.Name == b.Name)
	if f.Pattern == PatternMatch {
		named = f.Name == "" || b.covers(f.Name)
	}
	return named && (f.Resource == 0 || f.Resource == b.Resource) && (f.Principal == "" || f.Principal == b.Principal) &&
		(f.Host == "" || f.Host == b.Host) && (f.Operation == 0 || f.Operation == b.Operation) &&
		(f.Permission == 0 || f.Permission == b.Permission)
}

func (f *ACL) covers(name string) bool {
	if f.Pattern == PatternPrefixed {
		return strings.HasPrefix(name, f.Name)
	}
	return f.Name == name || f.Name == "*"
}

// concerns reports whether an ACL allows or denies op. Only an allowed operation implies another.
func (f *ACL) concerns(op ACLOperation) bool {
	implied := op == MayDescribe && slices.Contains([]ACLOperation{MayRead, MayWrite, MayDelete, MayAlter}, f.Operation) ||
		op == MayDescribeConfigs && f.Operation == MayAlterConfigs
	return f.Operation == op || f.Operation == MayAll || implied && f.Permission == Allow
}

// truth is a three-valued answer, ordered so that min is "and" and max is "or".
type truth int8

const (
	certainlyNot truth = iota - 1
	possibly
	certainly
)

// authorizer is Kafka's StandardAuthorizer for one client, over ACLs that may be uncertain.
type authorizer struct {
	accessState
	allowIfNoACL bool
	user, host   string
}

func (a authorizer) allows(op ACLOperation, resource ResourceType, name string) truth {
	covered, allowed, denied := certainlyNot, certainlyNot, certainlyNot
	for i := range a.keys {
		b := &a.keys[i].ACL
		if b.Resource != resource || !b.covers(name) || !a.may(a.keys[i], 1) {
			continue
		}
		exists := either(a.may(a.keys[i], 0), possibly, certainly)
		covered = max(covered, exists)
		switch {
		case b.Principal != "User:"+a.user && b.Principal != "User:*", b.Host != a.host && b.Host != "*", !b.concerns(op):
		case b.Permission == Allow:
			allowed = max(allowed, exists)
		default:
			denied = max(denied, exists)
		}
	}
	if a.allowIfNoACL {
		allowed = max(allowed, -covered)
	}
	return min(allowed, -denied)
}

// allowsOnSomeTopic tries each name in an ACL, and one that only its prefix and the wildcard match.
func (a authorizer) allowsOnSomeTopic(op ACLOperation) truth {
	allowed := a.allows(op, OnTopic, "\x00")
	for _, k := range a.keys {
		if k.ACL.Resource == OnTopic && a.may(k, 1) {
			allowed = max(allowed, a.allows(op, OnTopic, k.ACL.Name), a.allows(op, OnTopic, k.ACL.Name+"\x00"))
		}
	}
	return allowed
}

// resource returns the name of the request's resource of a type, and the error code that denies it.
func (d *Decision) resource(t ResourceType) (name string, denial int16) {
	switch t {
	case OnTopic:
		return d.Topic, TopicDenied
	case OnGroup:
		return d.Group, GroupDenied
	case OnTransactionalID:
		return d.TransactionalID, TransactionalIDDenied
	}
	return ClusterResource, ClusterDenied
}

// agrees reports whether the first rule that fails may be the one that the response names.
func (d *Decision) agrees(a authorizer) bool {
	rules, known := apiRules[d.API]
	for _, r := range rules {
		name, denial := d.resource(r.resource)
		if name == "" {
			continue
		}
		allowed := a.allows(r.op, r.resource, name)
		if r.orCluster != 0 {
			allowed = max(allowed, a.allows(r.orCluster, OnCluster, ClusterResource))
		}
		if r.orSomeTopic != 0 {
			allowed = max(allowed, a.allowsOnSomeTopic(r.orSomeTopic))
		}
		if allowed != certainly && d.Denial == either(r.denial != 0, r.denial, denial) {
			return true
		}
		if allowed == certainlyNot {
			return false
		}
	}
	return known && d.Denial == 0 && (d.Operations == 0 || d.listsOperations(a, rules[len(rules)-1].resource))
}

func (d *Decision) listsOperations(a authorizer, t ResourceType) bool {
	name, _ := d.resource(t)
	for op := MayAll; op <= MayIdempotentWrite; op++ {
		allowed := certainlyNot
		if slices.Contains(ResourceOperations[t], op) {
			allowed = a.allows(op, t, name)
		}
		if allowed == either(d.Operations&(1<<op) != 0, certainlyNot, certainly) {
			return false
		}
	}
	return true
}
