// Package kafkaio sends the Kafka requests of weir import, each for many partitions at once.
//
// A Reader has no method that changes a cluster: it creates no topic, joins no group and commits no offset. Only weir
// import back gets a Writer for the source.
//
// Requests for partitions go to the leader that the caller has looked up, and carry that leader's epoch. The client
// library's own routing would follow an election silently, and the caller must check for truncation after each.
package kafkaio
