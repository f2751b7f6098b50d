// Package copier is the client side of weir import, which copies topics and groups from a live Kafka cluster to weir
// at the same offsets, and back. See docs/reference/import.md.
//
// It keeps no state of its own. Each command starts from a survey of both clusters, asks package rules what follows
// from it, and acts through package kafkaio. What must survive a kill is stored in weir, as package importwire
// describes.
//
// Run has three parts, so that a slow one delays no other:
//
//	steering  surveys the clusters, creates and stops topics, and tells the pump where each partition resumes
//	pump      fetches from each source broker and appends to weir; after any error it drops the partition
//	chores    follow the source's log starts, settings and group offsets
package copier
