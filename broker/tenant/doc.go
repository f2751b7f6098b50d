// Package tenant defines tenants without I/O: their namespaces, limits and users, how they are stored as entities
// (docs/internals/format/tenants.md), and how an operator's request changes them.
//
// It enforces nothing: the broker's authorizer confines clients, and its front ends add and remove the prefix. A
// [Table] and its tenants are immutable, so any number of tasks may read them.
package tenant
