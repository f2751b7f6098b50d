package acl

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/tenant"
)

// Operations is a set with one bit for each Operation, as in the authorized-operations fields of responses.
type Operations int32

// AllOperations includes every operation.
const AllOperations Operations = -1

// Has reports whether op is in the set.
func (s Operations) Has(op Operation) bool { return s&(1<<op) != 0 }

// Client is who asks for access.
type Client struct {
	Principal string
	Host      string // its IP address
	ID        string // the name that it gives itself
}

// Authorizer is an immutable index of ACLs. The cost of a decision depends on the length of the resource name and on
// the hosts listed for the principal, not on the number of ACLs.
type Authorizer struct {
	bindings      []Binding
	allowIfNoACL  bool
	usesHosts     bool
	patterns      map[Pattern]struct{}
	grants        map[grantKey][]grant
	prefixLengths [User + 1][]int      // of the prefixed patterns of each type, ascending
	allowed       map[string][]Pattern // by principal
	templates     templates
	// earlierPrefixes has the prefixed ACLs of earlier releases, which match any prefix of a stored name; nil if there are
	// none. See StoredName.
	earlierPrefixes *Authorizer
	// denials has the ACLs of DeniedToSomeone, as if they applied to everyone; nil if there are none.
	denials *Authorizer
}

type grantKey struct {
	Pattern
	principal string
}

// grant is what the ACLs of one pattern, principal and host say.
type grant struct {
	host        string
	network     netip.Prefix
	allow, deny Operations
}

// New indexes valid bindings, and keeps the slice. With allowIfNoACL, everyone may access a resource that no pattern
// matches. unconfirmed lists the bindings that were stored by a release that understood neither MQTT templates nor
// typed names (see Names). They keep the meaning that they had then.
func New(bindings []Binding, allowIfNoACL bool, unconfirmed ...Binding) *Authorizer {
	a := &Authorizer{
		bindings: bindings, allowIfNoACL: allowIfNoACL, patterns: map[Pattern]struct{}{},
		grants: make(map[grantKey][]grant, len(bindings)), allowed: map[string][]Pattern{},
	}
	plain := make(map[Binding]bool, len(unconfirmed))
	for _, b := range unconfirmed {
		plain[b] = true
	}
	for i := range bindings {
		b := &bindings[i]
		a.usesHosts = a.usesHosts || b.Host != Wildcard
		t, isTemplate := parseTemplate(b.Pattern)
		isTemplate = isTemplate && !plain[*b]
		if isTemplate {
			a.templates.add(b, t, grantOf(b))
		}
		if !isTemplate || b.Permission == Deny { // a Deny also keeps denying the template's literal text
			a.add(b)
		}
		a.addOtherNames(*b, plain[*b])
		a.addDenial(*b, plain[*b])
	}
	return a
}

func (a *Authorizer) add(b *Binding) {
	a.patterns[b.Pattern] = struct{}{}
	if b.Kind == Prefixed {
		a.prefixLengths[b.Type] = withLength(a.prefixLengths[b.Type], len(b.Name))
	}
	key, g := grantKey{b.Pattern, b.Principal}, grantOf(b)
	if grants := a.grants[key]; len(grants) > 0 && grants[len(grants)-1].host == b.Host {
		grants[len(grants)-1].allow |= g.allow
		grants[len(grants)-1].deny |= g.deny
	} else {
		a.grants[key] = append(grants, g)
	}
	if b.Permission == Allow {
		a.allowed[b.Principal] = append(a.allowed[b.Principal], b.Pattern)
	}
}

func withLength(ascending []int, n int) []int {
	if at, known := slices.BinarySearch(ascending, n); !known {
		return slices.Insert(ascending, at, n)
	}
	return ascending
}

func grantOf(b *Binding) grant {
	g, ops := grant{host: b.Host}, Operations(1)<<b.Operation
	if b.Host != Wildcard {
		g.network = networkOf(b.Host)
	}
	if b.Operation == All {
		ops = AllOperations
	}
	if b.Permission == Deny {
		g.deny = ops
		return g
	}
	switch b.Operation { // only an allowed operation implies another
	case Read, Write, Delete, Alter:
		ops |= 1 << Describe
	case AlterConfigs:
		ops |= 1 << DescribeConfigs
	}
	g.allow = ops
	return g
}

func (g *grant) appliesTo(host string) bool {
	return g.host == Wildcard || g.host == host || g.network.IsValid() && g.network.Contains(addressOf(host))
}

// Bindings returns all ACLs. The caller must not change them.
func (a *Authorizer) Bindings() []Binding { return a.bindings }

// UsesHosts reports whether any decision depends on the client's host.
func (a *Authorizer) UsesHosts() bool { return a.usesHosts }

// Allowed returns what c may do with a resource. It does not allocate.
func (a *Authorizer) Allowed(c Client, t ResourceType, name string) Operations {
	allowed, _ := a.Decide(c, t, Names{Typed: name})
	return allowed
}

// Denied returns what ACLs forbid c to do with a resource. It does not allocate.
func (a *Authorizer) Denied(c Client, t ResourceType, name string) Operations {
	return a.decide(c, Pattern{t, Literal, name}).deny
}

// AllowsAny reports whether c may perform op on at least one resource of a type, which need not exist.
func (a *Authorizer) AllowsAny(c Client, op Operation, t ResourceType) bool {
	if a.Allowed(c, t, "").Has(op) { // only the wildcard and allowIfNoACL apply to the empty name
		return true
	}
	if a.templates.allowsAny(&c, op, t) {
		return true
	}
	usable := func(p Pattern) bool {
		if p.Type != t {
			return false
		}
		d := a.decide(c, p)
		return (d.allow &^ d.deny).Has(op)
	}
	return slices.ContainsFunc(a.allowed[c.Principal], usable) || slices.ContainsFunc(a.allowed[WildcardPrincipal], usable)
}

// MayAllowUnder reports false only if no ACL allows c to perform op on a resource whose name begins with prefix.
func (a *Authorizer) MayAllowUnder(c Client, op Operation, t ResourceType, prefix string) bool {
	if d := a.decide(c, Pattern{t, Prefixed, prefix}); d.allow.Has(op) || !d.covered && a.allowIfNoACL {
		return true
	}
	within := func(p Pattern) bool {
		return p.Type == t && strings.HasPrefix(p.Name, prefix) && a.decide(c, p).allow.Has(op)
	}
	overlaps := func(r *templateRule) bool {
		head := r.head()
		return r.resourceType == t && r.allow.Has(op) && (strings.HasPrefix(head, prefix) || strings.HasPrefix(prefix, head))
	}
	return slices.ContainsFunc([]string{c.Principal, WildcardPrincipal}, func(principal string) bool {
		return slices.ContainsFunc(a.allowed[principal], within) ||
			slices.ContainsFunc(a.templates.byPrincipal[principal], overlaps)
	})
}

// DenialUnder returns an ACL that denies c an operation on some topic resource whose name begins with prefix, or nil.
// It skips an ACL whose name, without its tenant's prefix, begins with one of except. It reads every ACL.
func (a *Authorizer) DenialUnder(c Client, op Operation, prefix string, except ...string) *Binding {
	for i := range a.bindings {
		b := &a.bindings[i]
		if b.Type != Topic || b.Principal != c.Principal && b.Principal != WildcardPrincipal {
			continue
		}
		name := tenant.Of(b.Name).Strip(b.Name)
		excepted := slices.ContainsFunc(except, func(kind string) bool { return strings.HasPrefix(name, kind) })
		g := grantOf(b)
		if g.deny.Has(op) && g.appliesTo(c.Host) && b.overlaps(prefix) && !excepted {
			return b
		}
	}
	return nil
}

// overlaps reports whether p matches some name that begins with prefix.
func (p Pattern) overlaps(prefix string) bool {
	if p.Kind == Prefixed {
		return strings.HasPrefix(p.Name, prefix) || strings.HasPrefix(prefix, p.Name)
	}
	return strings.HasPrefix(p.Name, prefix) || p.Name == Wildcard
}

// decision accumulates the ACLs that apply to a client.
type decision struct {
	covered     bool // a pattern matches, whichever principals it lists
	allow, deny Operations
}

// decide combines the ACLs of all patterns that include p.
func (a *Authorizer) decide(c Client, p Pattern) (d decision) {
	a.apply(&d, c, Pattern{p.Type, Literal, Wildcard})
	if p.Kind == Literal {
		a.apply(&d, c, p)
		a.templates.apply(&d, &c, p, a.allowIfNoACL)
	}
	for _, n := range a.prefixLengths[p.Type] {
		if n > len(p.Name) {
			break
		}
		a.apply(&d, c, Pattern{p.Type, Prefixed, p.Name[:n]})
	}
	return d
}

func (a *Authorizer) apply(d *decision, c Client, p Pattern) {
	if _, exists := a.patterns[p]; !exists {
		return
	}
	d.covered = true
	var ip netip.Addr // parsed on first use
	for _, principal := range [...]string{c.Principal, WildcardPrincipal} {
		for _, g := range a.grants[grantKey{p, principal}] {
			if g.network.IsValid() && !ip.IsValid() {
				ip = addressOf(c.Host)
			}
			if g.host == Wildcard || g.host == c.Host || g.network.Contains(ip) {
				d.allow, d.deny = d.allow|g.allow, d.deny|g.deny
			}
		}
	}
}

// addDenial indexes a binding for DeniedToSomeone. earlier says that it is unconfirmed; see New.
func (a *Authorizer) addDenial(b Binding, earlier bool) {
	if b.Type != Topic || b.Permission != Deny || b.Kind == Literal && b.Name == Wildcard {
		return
	}
	if a.denials == nil {
		a.denials = New(nil, false)
	}
	b.Principal = WildcardPrincipal
	b.Host = Wildcard
	a.denials.add(&b)
	a.denials.addOtherNames(b, earlier)
}

// DeniedToSomeone returns what ACLs forbid any client to do with a topic. It leaves out denials of all topics, because
// their clients cannot reach this one by way of another.
func (a *Authorizer) DeniedToSomeone(names Names) Operations {
	if a.denials == nil {
		return 0
	}
	_, denied := a.denials.Decide(Client{}, Topic, names)
	return denied
}
