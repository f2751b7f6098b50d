// Package acl decides what a Kafka client may do, with the semantics of Kafka's StandardAuthorizer. It also defines
// how ACLs are stored in the metadata entity table (docs/internals/format/acls.md). It does no I/O.
package acl
