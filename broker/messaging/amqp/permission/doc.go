// Package permission translates RabbitMQ's permissions into ACLs, without I/O.
//
// A permission is three regular expressions, whereas an ACL has a name or a prefix. The two systems also check
// different rights for a few operations. So a translation is either exact, or comes with the reason why it is not. Only
// an exact one may be stored without an operator's review.
package permission
