package mqttconn

import (
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// Conn is a connection that speaks one version.
type Conn struct {
	*clientconn.Conn
	Version Version
}

// Next returns the next packet. It waits until a time, or for ever if that is 0.
func (c Conn) Next(until host.Time) (Packet, error) {
	return clientconn.Receive(c.Conn, until, c.Version.Read)
}

// Receiver is the part of a client's session that receives messages. The zero value is that of a new session.
type Receiver struct {
	unreleased []uint16 // the packet identifiers of QoS 2 messages, from their PUBLISH to their PUBREL
}

// Accept takes a PUBLISH or a PUBREL, and returns its acknowledgement, which is nil at QoS 0. isNew is set for a
// message that the application is to get, and not for a repetition at QoS 2.
func (r *Receiver) Accept(p *Packet) (ack []byte, isNew bool) {
	switch {
	case p.Type == TypePubrel:
		r.unreleased = slices.DeleteFunc(r.unreleased, func(id uint16) bool { return id == p.ID })
		return Ack(TypePubcomp, p.ID), false
	case p.QoS == 0:
		return nil, true
	case p.QoS == 1:
		return Ack(TypePuback, p.ID), true
	case slices.Contains(r.unreleased, p.ID):
		return Ack(TypePubrec, p.ID), false
	}
	r.unreleased = append(r.unreleased, p.ID)
	return Ack(TypePubrec, p.ID), true
}
