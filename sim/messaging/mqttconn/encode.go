package mqttconn

import "encoding/binary"

// The flags of CONNECT.
const (
	connectClean      = 0x02
	connectWill       = 0x04
	connectWillRetain = 0x20
	connectPassword   = 0x40
	connectUser       = 0x80
	willQoSShift      = 3

	// levelBridge is the bit of the protocol level with which a Mosquitto bridge announces itself.
	levelBridge = 0x80
)

// The flags of the fixed header.
const (
	publishRetain    = 0x01
	publishDuplicate = 0x08
	publishQoSShift  = 1

	// reservedFlags are required in PUBREL, SUBSCRIBE and UNSUBSCRIBE.
	reservedFlags = 0x02
)

// The identifiers of the properties of CONNECT.
const (
	propertySessionExpiry  = 0x11
	propertyWillDelay      = 0x18
	propertyReceiveMaximum = 0x21
)

// Connect is a CONNECT packet.
type Connect struct {
	ClientID       string
	Clean          bool
	KeepAlive      uint16 // in seconds
	User, Password string // each is absent if empty
	Will           *Will
	Bridge         bool

	SessionExpiry  uint32 // in seconds; V5 sends it even if it is 0
	ReceiveMaximum uint16 // V5 sends it unless it is 0
}

// Will is the message that the server publishes when it loses the client.
type Will struct {
	Topic   string
	Payload []byte
	QoS     byte
	Retain  bool
	Delay   uint32 // in seconds; V5 sends it even if it is 0
}

// Encode returns the packet's bytes.
func (c Connect) Encode(v Version) []byte {
	protocol := "MQTT"
	if v == V31 {
		protocol = "MQIsdp"
	}
	properties := binary.BigEndian.AppendUint32([]byte{propertySessionExpiry}, c.SessionExpiry)
	if c.ReceiveMaximum > 0 {
		properties = binary.BigEndian.AppendUint16(append(properties, propertyReceiveMaximum), c.ReceiveMaximum)
	}
	body := appendBytes(nil, protocol)
	body = append(body, byte(v)|flagIf(c.Bridge, levelBridge), c.flags())
	body = binary.BigEndian.AppendUint16(body, c.KeepAlive)
	body = v.appendProperties(body, properties)
	body = appendBytes(body, c.ClientID)
	if c.Will != nil {
		body = v.appendProperties(body, binary.BigEndian.AppendUint32([]byte{propertyWillDelay}, c.Will.Delay))
		body = appendBytes(body, c.Will.Topic)
		body = appendBytes(body, c.Will.Payload)
	}
	if c.User != "" {
		body = appendBytes(body, c.User)
	}
	if c.Password != "" {
		body = appendBytes(body, c.Password)
	}
	return Frame{Type: TypeConnect, Body: body}.Encode()
}

func (c Connect) flags() byte {
	flags := flagIf(c.Clean, connectClean) | flagIf(c.User != "", connectUser) | flagIf(c.Password != "", connectPassword)
	if c.Will != nil {
		flags |= connectWill | c.Will.QoS<<willQoSShift | flagIf(c.Will.Retain, connectWillRetain)
	}
	return flags
}

// Publish is a PUBLISH packet.
type Publish struct {
	ID                uint16 // absent at QoS 0
	Topic             string
	Payload           []byte
	QoS               byte
	Retain, Duplicate bool
	Properties        Properties
}

// Encode returns the packet's bytes.
func (p Publish) Encode(v Version) []byte {
	body := appendBytes(nil, p.Topic)
	if p.QoS > 0 {
		body = binary.BigEndian.AppendUint16(body, p.ID)
	}
	body = v.appendProperties(body, p.Properties.encode())
	flags := flagIf(p.Duplicate, publishDuplicate) | p.QoS<<publishQoSShift | flagIf(p.Retain, publishRetain)
	return Frame{TypePublish, flags, append(body, p.Payload...)}.Encode()
}

// Subscribe is a SUBSCRIBE packet with one filter.
type Subscribe struct {
	ID     uint16
	Filter string
	QoS    byte // in V5, the higher bits are the other subscription options
}

// Encode returns the packet's bytes.
func (s Subscribe) Encode(v Version) []byte {
	return Frame{TypeSubscribe, reservedFlags, append(v.filterBody(s.ID, s.Filter), s.QoS)}.Encode()
}

// Unsubscribe is an UNSUBSCRIBE packet with one filter.
type Unsubscribe struct {
	ID     uint16
	Filter string
}

// Encode returns the packet's bytes.
func (u Unsubscribe) Encode(v Version) []byte {
	return Frame{TypeUnsubscribe, reservedFlags, v.filterBody(u.ID, u.Filter)}.Encode()
}

func (v Version) filterBody(id uint16, filter string) []byte {
	body := binary.BigEndian.AppendUint16(nil, id)
	body = v.appendProperties(body, nil)
	return appendBytes(body, filter)
}

// Ack returns a PUBACK, PUBREC, PUBREL or PUBCOMP that reports success.
func Ack(t Type, id uint16) []byte {
	return Frame{t, flagIf(t == TypePubrel, reservedFlags), binary.BigEndian.AppendUint16(nil, id)}.Encode()
}

// Pingreq returns a PINGREQ.
func Pingreq() []byte { return Frame{Type: TypePingreq}.Encode() }

// Disconnect returns a DISCONNECT, which discards the will.
func Disconnect() []byte { return Frame{Type: TypeDisconnect}.Encode() }

// DisconnectWithWill returns the DISCONNECT of V5 that asks the server to publish the will.
func DisconnectWithWill() []byte {
	const codeWithWill = 0x04
	return Frame{Type: TypeDisconnect, Body: []byte{codeWithWill}}.Encode()
}

func appendBytes[T string | []byte](dst []byte, field T) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(field))), field...)
}

func (v Version) appendProperties(dst, properties []byte) []byte {
	if v != V5 {
		return dst
	}
	return append(binary.AppendUvarint(dst, uint64(len(properties))), properties...)
}

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}
