package acl

import (
	"strings"

	"github.com/weirmq/weir/broker/tenant"
)

// Names are the names of one resource. The typed name is the one that users type, and most resources have no other. A
// queue or a virtual host whose name is not valid for a topic also has a stored name, in which hyphens replace the
// invalid characters and a hash follows.
type Names struct {
	Typed string
	// Stored has the name with its virtual host mapped, and then with its queue mapped too. Either may be empty.
	Stored [2]StoredName
}

// StoredName is a name that the broker has made from a typed one.
type StoredName struct {
	Text string
	// HashEnd is the index in Text at which the hash ends. A shorter prefix cannot tell "billing.jobs:high" from
	// "billing-jobs:high", so it matches only in an ACL of an earlier release, which saw nothing but stored names.
	HashEnd int
}

// DependsOnTypedNames reports whether p matches other resources than it did when ACLs saw only stored names.
func (p Pattern) DependsOnTypedNames() bool { return p.MayPrefixStoredName() || p.hasRocketMQName() }

// MayPrefixStoredName reports whether p can match a stored name without matching the typed one. Such a prefix must
// contain a hyphen. RocketMQ names are excluded, because no stored name has a percent sign.
func (p Pattern) MayPrefixStoredName() bool {
	return p.Type == Topic && p.Kind == Prefixed && strings.Contains(p.Name, "-") && !p.hasRocketMQName() &&
		!strings.HasPrefix(tenant.Of(p.Name).Strip(p.Name), MQTTPrefix)
}

// hasRocketMQName reports whether p names topics or groups as RocketMQ's clients do, with % for a period.
func (p Pattern) hasRocketMQName() bool {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-%|"
	name := tenant.Of(p.Name).Strip(p.Name)
	return (p.Type == Topic || p.Type == Group) && strings.Contains(name, "%") && strings.Trim(name, legal) == ""
}

// addOtherNames indexes what a binding matches besides its own text. earlier says that it is unconfirmed; see New.
func (a *Authorizer) addOtherNames(b Binding, earlier bool) {
	switch {
	case earlier && b.MayPrefixStoredName():
		if a.earlierPrefixes == nil {
			a.earlierPrefixes = New(nil, false)
		}
		a.earlierPrefixes.add(&b)
	case b.hasRocketMQName() && (!earlier || b.Permission == Deny): // an upgrade must not open another topic
		b.Name = strings.ReplaceAll(b.Name, "%", ".")
		a.add(&b)
	}
}

// Decide returns what c may do with a resource, and what ACLs forbid. An ACL on any of the names counts, and a Deny on
// one overrides an Allow on another. It does not allocate.
func (a *Authorizer) Decide(c Client, t ResourceType, names Names) (allowed, denied Operations) {
	d := a.decide(c, Pattern{t, Literal, names.Typed})
	for _, stored := range names.Stored {
		if stored.Text == "" {
			continue
		}
		a.applyToStored(&d, c, t, stored)
		if a.earlierPrefixes != nil {
			a.earlierPrefixes.applyToStored(&d, c, t, StoredName{Text: stored.Text})
		}
	}
	if !d.covered && a.allowIfNoACL {
		return AllOperations, 0
	}
	return d.allow &^ d.deny, d.deny
}

func (a *Authorizer) applyToStored(d *decision, c Client, t ResourceType, name StoredName) {
	a.apply(d, c, Pattern{t, Literal, name.Text})
	a.applyPrefixesToStored(d, c, t, name)
}

func (a *Authorizer) applyPrefixesToStored(d *decision, c Client, t ResourceType, name StoredName) {
	for _, n := range a.prefixLengths[t] {
		if n >= name.HashEnd && n <= len(name.Text) {
			a.apply(d, c, Pattern{t, Prefixed, name.Text[:n]})
		}
	}
}
