// Package remoting serves topics to the clients of RocketMQ's remoting protocol, such as rocketmq-client. One port is
// both name server and broker.
//
//	server.go         listeners, and the end of a connection
//	input.go          reading a request: its memory and its signature
//	output.go         writing frames
//	call.go           the table of requests, and their fields and errors
//	topics.go         names, rights and routes
//	message.go        messages as records, and filters
//	send.go           sending, with batches and delays
//	send_options.go   the flags and properties that steer a send, or are refused
//	transactions.go   half messages and their checks
//	position.go       the numbers by which clients name messages
//	send_back.go      finding the message that a consumer returns
//	retry.go          storing retries and dead letters
//	retry_pending.go  the retries that are not stored yet, which hold commits back
//	retry_list.go     the failed ones as they are stored beside a group's offset
//	retry_record.go   storing that list as soon as a send-back has failed
//	pull.go           reading
//	consumers.go      heartbeats, members and locks
//	group_settings.go the settings of a group that restrict its pulls and retries
//	offsets.go        queries for the offsets of groups and of queues
//	offset_finder.go  asking a partition's leader for an offset
//	commit.go         storing the offsets of groups
//	reset.go          moving a running consumer after those offsets were reset
//	admin.go          the type that serves administrators, and their requests about the cluster
//	admin_topics.go   creating, listing and deleting topics
//	admin_groups.go   the same for groups, with their settings and consumers
//	admin_progress.go the ranges of queues, the lag of groups, and rates
//	admin_reset.go    resetting the offsets of a group
//	survey.go         asking all brokers about consumers and progress
//	conns.go          the connections that a survey visits
//	meter.go          counting the messages of the last minute
//
// A connection has a task that reads, one that writes, and one for each request in progress. An ordinary send needs no
// task: the reading task starts it, and a callback responds. Responses go out in any order. The package keeps no
// durable state, so any broker serves any request.
package remoting
