package access

// AllowsUnmatched reports whether Authorization.AllowIfNoACL is in effect. It is not while the cluster has tenants.
func (a *ACLs) AllowsUnmatched() bool { return a.cfg.AllowIfNoACL && a.snapshot().tenants.Active == 0 }
