// Package tenant defines tenants without I/O: their namespaces, limits and users, how they are stored as entities
// (docs/format/tenants.md), and how an operator's request changes them.
package tenant
