// Package sqlfilter compiles the SQL92 filters of RocketMQ's consumers, such as "TAGS IN ('a', 'b') AND price > 10".
//
// A filter sees only a message's properties, which are text. Logic has three values: a comparison with a missing
// property is unknown, and only a true filter matches. As in RocketMQ, a property that is not the number it is compared
// with fails the whole filter. The package does no I/O, and a Filter is safe for concurrent use.
package sqlfilter
