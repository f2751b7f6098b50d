package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
)

// Permissions is what a client may do at one moment. Obtaining it and asking it take no lock, and only a denial
// allocates. The exception is a topic whose stored name has a hash (see acl.Names): that name is looked up in the
// metadata, so do not ask about a topic while reading metadata.
type Permissions struct {
	from   *ACLs
	acls   *aclSnapshot // nil if the client may do everything
	client acl.Client

	namespace tenant.Namespace // nothing outside it is allowed, whatever ACLs say
	revoked   bool             // the client's tenant was deleted or has changed, so nothing is allowed
	full      bool             // the user has full access to its tenant: what ACLs do not deny is allowed
}

// Permissions returns what the client may do now. Obtain it anew for each operation, so that changes take effect.
func (c *Client) Permissions() Permissions {
	a := &c.control.ACLs
	acls := a.snapshot()
	member := acls.tenants.Member(c.Principal)
	confined := member.Tenant != nil || c.Namespace != ""
	if !confined && (!acls.enforced || slices.Contains(a.superUsers, c.Principal)) {
		return Permissions{}
	}
	return Permissions{
		from: a, acls: acls, client: acl.Client{Principal: c.Principal, Host: c.Host, ID: c.ID},
		namespace: c.Namespace, revoked: c.revoked(member), full: member.Access == tenant.FullAccess,
	}
}

// Authorize returns nil if the client may perform op on a resource now. Otherwise it logs the denial with the name of
// the client's request, and returns ErrDenied.
func (c *Client) Authorize(request string, op acl.Operation, t acl.ResourceType, name string) error {
	p := c.Permissions()
	if p.May(op, t, name) {
		return nil
	}
	p.LogDenial(request, op, t, name)
	return replica.Explain(&DeniedError{Right{op, t, name}},
		fmt.Sprintf("%.260s lacks %s on %s %.260s", c.Principal, op, t, c.Namespace.Strip(name)))
}

// DeniedError is the ErrDenied of Authorize, with the right that the client lacks.
type DeniedError struct{ Right }

func (*DeniedError) Error() string { return ErrDenied.Error() }
func (*DeniedError) Unwrap() error { return ErrDenied }

// Unrestricted reports whether the client may do everything.
func (p Permissions) Unrestricted() bool { return p.acls == nil }

// HasFullAccess reports whether the client is a user with full access to a tenant.
func (p Permissions) HasFullAccess() bool { return p.full && !p.revoked }

// Operations returns what the client may do with a resource.
func (p Permissions) Operations(t acl.ResourceType, name string) acl.Operations {
	switch {
	case p.Unrestricted():
		return acl.AllOperations
	case p.revoked || !p.contains(t, name):
		return 0
	}
	names := acl.Names{Typed: name}
	if t == acl.Topic {
		names = p.from.namesOf(name)
	}
	allowed, denied := p.acls.Decide(p.client, t, names)
	if p.full {
		return ^denied
	}
	return allowed
}

// contains reports whether a resource is in the client's namespace. Names that no topic can have count as inside it, so
// that a request for one gets the usual error and not a denial.
func (p Permissions) contains(t acl.ResourceType, name string) bool {
	switch t {
	case acl.Topic:
		return p.namespace.Owns(name) || NamesNoTopic(name)
	case acl.Group, acl.TransactionalID:
		return p.namespace.Owns(name)
	default:
		return p.namespace == ""
	}
}

// NamesNoTopic reports whether a name is invalid for a topic although it would be valid behind a tenant's prefix.
func NamesNoTopic(name string) bool { return name == "" || name == "." || name == ".." }

// Namespace returns the namespace of the client's tenant, which is empty if it has no tenant.
func (p Permissions) Namespace() tenant.Namespace { return p.namespace }

// May reports whether the client may perform op on a resource. Unlike Client.Authorize it logs no denial, so it suits
// filtering listings and trying alternatives.
func (p Permissions) May(op acl.Operation, t acl.ResourceType, name string) bool {
	return p.Operations(t, name).Has(op)
}

// MayOnAny reports whether the client may perform op on at least one resource of a type, which need not exist.
func (p Permissions) MayOnAny(op acl.Operation, t acl.ResourceType) bool {
	return p.Unrestricted() || !p.revoked && (p.full || p.acls.AllowsAny(p.client, op, t))
}

// IsDenied reports whether a Deny ACL forbids the client op on a topic resource. The lack of an Allow does not count.
func (p Permissions) IsDenied(op acl.Operation, topic string) bool {
	if p.Unrestricted() {
		return false
	}
	_, denied := p.acls.Decide(p.client, acl.Topic, p.from.namesOf(topic))
	return denied.Has(op)
}

// DenialUnder is acl.Authorizer.DenialUnder for the client.
func (p Permissions) DenialUnder(op acl.Operation, prefix string, except ...string) *acl.Binding {
	if p.Unrestricted() {
		return nil
	}
	return p.acls.DenialUnder(p.client, op, prefix, except...)
}

// MayReadFilter reports whether the client may be able to read some MQTT topic that a filter matches. filter is given
// as a resource name. False is certain, but for a filter with wildcards true is not.
func (p Permissions) MayReadFilter(filter string) bool {
	if p.May(acl.Read, acl.Topic, filter) {
		return true
	}
	wildcard := strings.IndexAny(filter, "+#")
	if wildcard < 0 || p.revoked {
		return false
	}
	denied := p.acls.Denied(p.client, acl.Topic, filter)
	if strings.HasSuffix(filter, "#") { // a Deny on jobs/+ matches the text jobs/#, but not all that it stands for
		denied &= p.acls.Denied(p.client, acl.Topic, filter+"/#")
	}
	parent := strings.TrimSuffix(filter[:wildcard], "/")
	return !denied.Has(acl.Read) && (p.full || p.acls.MayAllowUnder(p.client, acl.Read, acl.Topic, parent))
}

// LogDenial logs that May refused a request, at a limited rate.
func (p Permissions) LogDenial(request string, op acl.Operation, t acl.ResourceType, name string) {
	h := p.from.deps.Supervisor.Host
	if omitted, ok := p.from.denials.Admit(h.Now()); ok {
		h.Log().Warn("authorization denied", "principal", p.client.Principal, "client", p.client.Host,
			"api", request, "operation", op.String(), "resource", fmt.Sprintf("%s:%.260s", t, name), "omitted", omitted)
	}
}

// Key is equal for Permissions that decide alike, and empty if they are unrestricted.
func (p Permissions) Key() string {
	if p.Unrestricted() {
		return ""
	}
	if !p.acls.UsesHosts() {
		p.client.Host = ""
	}
	return fmt.Sprintf("%d %s %s %s", p.acls.version, p.namespace, p.client.Host, p.client.Principal)
}
