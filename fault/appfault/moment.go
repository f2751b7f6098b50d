package appfault

// Moments is a set of things that some bytes of a connection mean for the application's work.
type Moments uint8

// The moments. The application sends all but a Delivery.
const (
	Request    Moments = 1 << iota // any bytes that the application sends
	Send                           // it sends messages
	Delivery                       // it gets messages
	Ack                            // it acknowledges messages, or commits offsets
	Heartbeat                      // it shows that it is a member of a Kafka consumer group
	Poll                           // it asks for messages
	SetUp                          // it creates, changes or deletes a topic or a queue
	Unreadable                     // it sends bytes that are encrypted, or of an unknown protocol

	// Progress shows that the application has recovered from earlier faults.
	Progress = Send | Delivery | Ack
	// Work shows that the application has ended its set-up, or that nobody can tell.
	Work = Progress | Heartbeat | Poll | Unreadable
)

// Member is a member of a Kafka consumer group. Its zero value stands for none.
type Member struct {
	Group, ID string
	// HasConsumerProtocol says that the group has the protocol of KIP-848, and not the classic one.
	HasConsumerProtocol bool
}
