package access

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/broker/internal/replica"
)

// Permissions is what a client may do at one moment. Obtaining it and asking it take no lock, and only a denial
// allocates.
type Permissions struct {
	from   *ACLs
	acls   *aclSnapshot // nil if the client may do everything
	client acl.Client
}

// Permissions returns what the client may do now. Obtain it anew for each operation, so that changes take effect.
func (c *Client) Permissions() Permissions {
	a := &c.control.ACLs
	acls := a.snapshot()
	if !acls.enforced || slices.Contains(a.superUsers, c.Principal) {
		return Permissions{}
	}
	return Permissions{from: a, acls: acls, client: acl.Client{Principal: c.Principal, Host: c.Host}}
}

// Authorize returns nil if the client may perform op on a resource now. Otherwise it logs the denial with the name of
// the client's request, and returns ErrDenied.
func (c *Client) Authorize(request string, op acl.Operation, t acl.ResourceType, name string) error {
	p := c.Permissions()
	if p.May(op, t, name) {
		return nil
	}
	p.LogDenial(request, op, t, name)
	return replica.Explain(ErrDenied, fmt.Sprintf("%.260s lacks %s on %s %.260s", c.Principal, op, t, name))
}

// Unrestricted reports whether the client may do everything.
func (p Permissions) Unrestricted() bool { return p.acls == nil }

// Operations returns what the client may do with a resource.
func (p Permissions) Operations(t acl.ResourceType, name string) acl.Operations {
	if p.Unrestricted() {
		return acl.AllOperations
	}
	return p.acls.Allowed(p.client, t, name)
}

// May is for filtering listings and trying alternatives, where a denial is not worth logging.
func (p Permissions) May(op acl.Operation, t acl.ResourceType, name string) bool {
	return p.Operations(t, name).Has(op)
}

// MayOnAny reports whether the client may perform op on at least one resource of a type, which need not exist.
func (p Permissions) MayOnAny(op acl.Operation, t acl.ResourceType) bool {
	return p.Unrestricted() || p.acls.AllowsAny(p.client, op, t)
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
	return fmt.Sprintf("%d %s %s", p.acls.version, p.client.Host, p.client.Principal)
}
