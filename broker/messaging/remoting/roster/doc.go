// Package roster keeps the members, locks and offsets of the consumer groups of RocketMQ's remoting protocol, at the
// coordinator of the Kafka group with the same name. Any broker may call it, with stored names and its own authority.
//
//	service.go   requests to the coordinator
//	links.go     a broker's own members, which it reports for as long as it has any
//	members.go   the coordinator's list of members, which is only in memory
//	offsets.go   offsets and locks, which are the Kafka group's committed offsets and their metadata
//	commit.go    keeping a late or repeated commit from undoing a newer one
//	note.go      the text of that metadata
//	admin.go     listing, resetting and deleting offsets
package roster
