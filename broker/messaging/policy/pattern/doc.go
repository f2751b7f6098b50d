// Package pattern matches names against the regular expressions of RabbitMQ's policies. It does no I/O.
//
// RabbitMQ uses PCRE, and its users rely on lookahead, which Go's regexp lacks. The libraries that have it backtrack,
// and bound their cost with a timeout, so two brokers could disagree about a name. This package has regexp/syntax parse
// and compile the expression, and runs one more program for each lookaround. A match visits each pair of an
// instruction and a position at most once. As in RabbitMQ, it compares bytes and not characters.
//
// A Pattern is safe for concurrent use.
package pattern
