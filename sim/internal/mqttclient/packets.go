package mqttclient

// This file lets a caller that keeps its own state use the codec, without a Device or a history.

// The types of a Packet.
const (
	Connack    = typeConnack
	Publish    = typePublish
	Puback     = typePuback
	Pubrec     = typePubrec
	Pubrel     = typePubrel
	Pubcomp    = typePubcomp
	Suback     = typeSuback
	Unsuback   = typeUnsuback
	Pingreq    = typePingreq
	Pingresp   = typePingresp
	Disconnect = typeDisconnect
)

// Packet is one that a server sends.
type Packet struct {
	Type    byte
	ID      uint16
	Code    byte
	Present bool    // of CONNACK
	Message Message // of PUBLISH, without its properties
}

// Refuses reports whether the packet has a reason code of failure.
func (p *Packet) Refuses() bool { return p.Code >= codeFailure || p.Type == Connack && p.Code != 0 }

// Decode returns the first packet in data and its size, which is 0 if it is incomplete.
func (v Version) Decode(data []byte) (_ Packet, size int, _ error) {
	p, size, err := v.decode(data)
	m := Message{Topic: p.topic, QoS: p.qos, Retain: p.retain, Payload: p.payload}
	return Packet{p.kind, p.id, p.code, p.present, m}, size, err
}

// EncodeConnect returns a CONNECT without a will or a keep-alive.
func (p *Profile) EncodeConnect(clean bool) []byte { return p.encodeConnect(clean, nil, 0) }

// EncodePublish returns the first PUBLISH of a message.
func (v Version) EncodePublish(m *Message, id uint16) []byte { return v.encodePublish(m, id, false) }

// EncodeSubscription returns a SUBSCRIBE, or with remove an UNSUBSCRIBE.
func (v Version) EncodeSubscription(f Filter, id uint16, remove bool) []byte {
	return v.encodeSubscription(f, id, remove)
}

// EncodeAck returns a PUBACK, PUBREC, PUBREL or PUBCOMP.
func EncodeAck(packetType byte, id uint16) []byte { return encodeAck(packetType, id) }

// EncodeEmpty returns a PINGREQ or a DISCONNECT.
func EncodeEmpty(packetType byte) []byte { return frame(packetType, 0, nil) }
