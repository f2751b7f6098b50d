package broker

import "github.com/weirmq/weir/broker/messaging/testhook"

func init() {
	testhook.PartsOf = func(broker any) testhook.Parts {
		b := broker.(*Broker)
		return testhook.Parts{
			Messaging: b.messaging, Access: b.gateway.Access, Topics: b.topics, QueueState: b.delivery.Queues(),
			Gateway: b.gateway,
		}
	}
}
