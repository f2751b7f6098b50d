package access

import "github.com/weirmq/weir/broker/internal/access/acl"

// MayOnAllUnder reports whether the client may perform op on every topic resource whose name begins with a prefix,
// including those that do not exist yet.
func (p Permissions) MayOnAllUnder(op acl.Operation, prefix acl.Names) bool {
	switch {
	case p.Unrestricted():
		return true
	case p.revoked || !p.namespace.Owns(prefix.Typed):
		return false
	}
	allowed, denied := p.acls.DecideUnder(p.client, op, prefix)
	return (allowed || p.full) && !denied
}
