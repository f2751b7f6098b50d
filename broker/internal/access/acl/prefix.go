package acl

import "slices"

// DecideUnder is Decide for one operation on all topic resources whose names begin with a prefix. allowed says that it
// is granted on every one of them, and denied that it may be forbidden on some. It reads every ACL. It is not for the
// resources of MQTT, whose ACLs can be templates.
func (a *Authorizer) DecideUnder(c Client, op Operation, prefix Names) (allowed, denied bool) {
	d := a.decide(c, Pattern{Topic, Prefixed, prefix.Typed})
	texts := []string{prefix.Typed}
	for _, stored := range prefix.Stored {
		if stored.Text != "" {
			texts = append(texts, stored.Text)
			a.applyPrefixesToStored(&d, c, Topic, stored)
		}
	}
	for i := range a.bindings {
		b := &a.bindings[i]
		if b.Type != Topic || !slices.ContainsFunc(texts, b.overlaps) {
			continue
		}
		d.covered = true
		g := grantOf(b)
		if (b.Principal == c.Principal || b.Principal == WildcardPrincipal) && g.appliesTo(c.Host) {
			d.deny |= g.deny
		}
	}
	return d.allow.Has(op) || !d.covered && a.allowIfNoACL, d.deny.Has(op)
}
