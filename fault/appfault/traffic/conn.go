package traffic

import (
	"bytes"

	"github.com/weirmq/weir/fault/appfault"
)

// Conn follows one connection from its first byte. The zero value is ready to use.
type Conn struct {
	protocol protocol // nil before the first request
	kafka    kafka
}

// protocol reads the two directions of a connection, in pieces of any size.
type protocol interface {
	request(data []byte) appfault.Moments
	response(data []byte) appfault.Moments
}

// Unreadable returns a Conn for a protocol that this package does not know.
func Unreadable() *Conn { return &Conn{protocol: unreadable{}} }

// Request returns the moments in the next bytes that the application sends, among them always [appfault.Request].
func (c *Conn) Request(data []byte) appfault.Moments {
	if c.protocol == nil && len(data) > 0 {
		c.protocol = c.recognize(data)
	}
	if c.protocol == nil {
		return appfault.Request
	}
	return appfault.Request | c.protocol.request(data)
}

// Response returns the moments in the next bytes that the broker sends.
func (c *Conn) Response(data []byte) appfault.Moments {
	if c.protocol == nil {
		return 0
	}
	return c.protocol.response(data)
}

// Member returns the member of a Kafka consumer group that the latest [appfault.Heartbeat] has named.
func (c *Conn) Member() appfault.Member { return c.kafka.member }

// recognize goes by the first byte. A Kafka client begins with the size of a request, which is far below 16 MiB.
func (c *Conn) recognize(first []byte) protocol {
	switch {
	case first[0] == 0:
		return &c.kafka
	case first[0] == mqttConnect<<4:
		return &mqtt{}
	case first[0] == amqpGreeting[0]:
		return &amqp{requests: frames{skip: len(amqpGreeting)}}
	case bytes.IndexByte([]byte("DGP"), first[0]) >= 0: // DELETE, GET, POST or PUT
		return http{}
	}
	return unreadable{} // such as TLS
}

type unreadable struct{}

func (unreadable) request([]byte) appfault.Moments  { return appfault.Unreadable }
func (unreadable) response([]byte) appfault.Moments { return 0 }
