// Package mqtt serves MQTT 3.1.1 and 5, over TCP and WebSocket on the same port. The broker that accepts a connection
// serves it, and reaches the leaders of partitions through package forward.
//
// Every message is a record of [MessageTopic]. A broker with subscribers tails that topic for their filters (see hub,
// and package routing). A subscriber that is slow or resumes reads by itself up to the tail (see feed). Sessions
// are stored in [SessionTopic], whose leaders also publish wills and the QoS 2 messages of persistent sessions (see
// owner).
//
// A connection has one task that reads. Those that write, save the session and catch up run only while they have work.
//
// Lock order: Server.mu, hub.mu, conn.mu, then retainedStore.mu or share.mu.
package mqtt
