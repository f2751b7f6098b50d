// Package consumer holds messages for clients that stay connected, as those of AMQP and MQTT do. It runs on the
// client's broker. Which messages a broker gets is up to package leader.
//
// A [Channel] belongs to one client, and a [Subscription] delivers one queue to one [Consumer] of it. The broker has
// one feed for each partition that its channels read. A feed sends the settlements and the credit of all those channels
// to the partition's leader in one call, a sync, and assigns the messages of the reply to the consumers in turn. To the
// leader the feed is a holder: its messages have no timer, and return to the queue only when it releases them or ends.
//
// RocketMQ's push consumers receive with timed leases instead, which [Leases] renew.
//
// # Concurrency
//
// A Channel, a Manager and Leases are safe for concurrent use. The mutexes are taken in this order: the front end's,
// the Channel's, the Manager's, a feed's. A Consumer is called under none of the last three.
package consumer
