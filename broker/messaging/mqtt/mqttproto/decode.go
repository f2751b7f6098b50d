package mqttproto

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"
)

// The identifiers of properties.
const (
	propPayloadFormat  = 0x01
	propMessageExpiry  = 0x02
	propContentType    = 0x03
	propResponseTopic  = 0x08
	propCorrelation    = 0x09
	propSubscriptionID = 0x0b
	propSessionExpiry  = 0x11
	propAssignedID     = 0x12
	propKeepAlive      = 0x13
	propAuthMethod     = 0x15
	propAuthData       = 0x16
	propProblemInfo    = 0x17
	propWillDelay      = 0x18
	propResponseInfo   = 0x19
	propServerRef      = 0x1c
	propReason         = 0x1f
	propReceiveMax     = 0x21
	propAliasMax       = 0x22
	propAlias          = 0x23
	propUser           = 0x26
	propPacketMax      = 0x27
)

// The properties that a client may send, by packet, as sets of bits.
const (
	messageProps uint64 = 1<<propPayloadFormat | 1<<propMessageExpiry | 1<<propContentType | 1<<propResponseTopic |
		1<<propCorrelation | 1<<propUser
	connectProps uint64 = 1<<propSessionExpiry | 1<<propAuthMethod | 1<<propAuthData | 1<<propProblemInfo |
		1<<propResponseInfo | 1<<propReceiveMax | 1<<propAliasMax | 1<<propUser | 1<<propPacketMax
	ackProps uint64 = 1<<propReason | 1<<propUser
)

// ValidString reports whether MQTT allows s as a string.
func ValidString(s string) bool {
	return len(s) <= 0xffff && utf8.ValidString(s) && strings.IndexByte(s, 0) < 0
}

// decoder reads the fields of a body. After the first error it returns zeros.
type decoder struct {
	rest    []byte
	version Version
	err     *Error
}

func (d *decoder) check(ok bool, code Code, reason string) {
	if !ok && d.err == nil {
		d.err = &Error{Code: code, Reason: reason}
		d.rest = nil
	}
}

func (d *decoder) finish() error {
	d.check(len(d.rest) == 0, Malformed, "the packet has bytes after its last field")
	if d.err != nil {
		return d.err
	}
	return nil
}

func (d *decoder) take(n int) []byte {
	d.check(n <= len(d.rest), Malformed, "the packet ends inside a field")
	if d.err != nil {
		return nil
	}
	taken := d.rest[:n:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) number(size int) (n uint32) {
	for _, b := range d.take(size) {
		n = n<<8 | uint32(b)
	}
	return n
}

func (d *decoder) byte() byte     { return byte(d.number(1)) }
func (d *decoder) uint16() uint16 { return uint16(d.number(2)) }
func (d *decoder) binary() []byte { return d.take(int(d.uint16())) }

func (d *decoder) flag() bool {
	b := d.byte()
	d.check(b <= 1, ProtocolError, "a property must be 0 or 1")
	return b == 1
}

func (d *decoder) varint() uint32 {
	n, size := binary.Uvarint(d.rest)
	d.check(size > 0 && size <= 4, Malformed, "a variable byte integer is invalid")
	if d.err != nil {
		return 0
	}
	d.rest = d.rest[size:]
	return uint32(n)
}

func (d *decoder) string() string {
	s := string(d.binary())
	d.check(ValidString(s), Malformed, "a string is not UTF-8 or contains U+0000")
	return s
}

func (d *decoder) packetID() uint16 {
	id := d.uint16()
	d.check(id != 0, ProtocolError, "the packet identifier is 0")
	return id
}

// properties are those of any packet from a client.
type properties struct {
	seen    uint64
	message Message

	sessionExpiry, willDelay, subscriptionID, packetMax uint32
	receiveMax, alias                                   uint16
	noProblemInfo                                       bool
}

func (p *properties) has(id uint32) bool { return p.seen&(1<<id) != 0 }

func (d *decoder) properties(allowed uint64) (p properties) {
	if d.version != V5 {
		return p
	}
	section := d.take(int(d.varint()))
	after := d.rest
	d.rest = section
	for len(d.rest) > 0 {
		id := d.varint()
		d.check(allowed&(1<<id) != 0, Malformed, "a property is unknown or not allowed in this packet")
		d.check(id == propUser || !p.has(id), ProtocolError, "a property is repeated")
		p.seen |= 1 << id
		d.property(id, &p)
	}
	if d.err == nil {
		d.rest = after
	}
	return p
}

func (d *decoder) property(id uint32, p *properties) {
	m := &p.message
	switch id {
	case propPayloadFormat:
		m.UTF8 = d.flag()
	case propMessageExpiry:
		m.Expires, m.Expiry = true, d.number(4)
	case propContentType:
		m.ContentType = d.string()
	case propResponseTopic:
		m.ResponseTopic = d.string()
		d.check(ValidTopic(m.ResponseTopic), ProtocolError, "the response topic is empty or has a wildcard")
	case propCorrelation:
		m.Correlation = d.binary()
	case propUser:
		d.check(len(m.User) < ListMax, Unsupported, "the packet has too many user properties")
		m.User = append(m.User, UserProperty{d.string(), d.string()})
	case propSubscriptionID:
		p.subscriptionID = d.varint()
		d.check(p.subscriptionID != 0, ProtocolError, "the subscription identifier is 0")
	case propSessionExpiry:
		p.sessionExpiry = d.number(4)
	case propWillDelay:
		p.willDelay = d.number(4)
	case propPacketMax:
		p.packetMax = d.number(4)
		d.check(p.packetMax != 0, ProtocolError, "the maximum packet size is 0")
	case propReceiveMax:
		p.receiveMax = d.uint16()
		d.check(p.receiveMax != 0, ProtocolError, "the receive maximum is 0")
	case propAlias:
		p.alias = d.uint16()
		d.check(p.alias != 0, BadTopicAlias, "the topic alias is 0")
	case propProblemInfo:
		p.noProblemInfo = !d.flag()
	case propResponseInfo: // ignored: a server need not send response information
		d.flag()
	case propAliasMax: // ignored: a server need not use aliases
		d.uint16()
	case propReason, propServerRef:
		d.string()
	case propAuthMethod, propAuthData:
		d.check(false, BadAuthMethod, "enhanced authentication is not supported; use a user name and password")
	}
}

// The flags of CONNECT.
const (
	connectReserved   = 0x01
	connectClean      = 0x02
	connectWill       = 0x04
	connectWillQoS    = 0x18
	connectWillRetain = 0x20
	connectPassword   = 0x40
	connectUser       = 0x80
)

// ConnectVersion returns the version in which to respond to a CONNECT whose body begins with prefix.
func ConnectVersion(prefix []byte) Version {
	if strings.HasPrefix(string(prefix[:min(len(prefix), 7)]), "\x00\x04MQTT\x05") {
		return V5
	}
	return V311
}

// DecodeConnect decodes the body of a CONNECT. The version of the result is valid even after an error.
func DecodeConnect(body []byte) (Connect, error) {
	d := decoder{rest: body, version: ConnectVersion(body)}
	c := Connect{Version: d.version}
	name, level := d.string(), Version(d.byte())
	d.check(name == "MQTT" || name == "MQIsdp", Malformed, "the protocol name is not MQTT")
	// A mosquitto bridge sets the top bit of the protocol level. MQTT 3.1 has level 3 and the name MQIsdp.
	const bridgeFlag, v31 = 0x80, 3
	c.Bridge, c.Legacy = level&bridgeFlag != 0, name == "MQIsdp"
	level &^= bridgeFlag
	d.check(c.Legacy && level == v31 || !c.Legacy && level == d.version, BadVersion,
		"only MQTT 3.1, 3.1.1 and 5 are supported")
	flags := d.byte()
	d.check(flags&connectReserved == 0, Malformed, "the reserved flag of CONNECT is set")
	d.check(flags&connectWill != 0 || flags&(connectWillQoS|connectWillRetain) == 0, Malformed,
		"CONNECT has flags of a will but no will")
	d.check(d.version == V5 || flags&(connectUser|connectPassword) != connectPassword, Malformed,
		"CONNECT has a password but no user name")
	c.CleanStart, c.KeepAlive = flags&connectClean != 0, d.uint16()
	p := d.properties(connectProps)
	c.SessionExpiry, c.NoProblemInfo = p.sessionExpiry, p.noProblemInfo
	c.ReceiveMax, c.PacketMax = p.receiveMax, p.packetMax
	c.ClientID = d.string()
	if flags&connectWill != 0 {
		c.Will, c.WillDelay = d.will(flags)
	}
	if flags&connectUser != 0 {
		c.User = d.string()
	}
	if flags&connectPassword != 0 {
		c.Password = d.binary()
	}
	return c, d.finish()
}

func (d *decoder) will(flags byte) (_ *Message, delay uint32) {
	p := d.properties(messageProps | 1<<propWillDelay)
	m := p.message
	m.QoS, m.Retain = flags&connectWillQoS>>3, flags&connectWillRetain != 0
	m.Topic, m.Payload = d.string(), d.binary()
	d.check(m.QoS <= 2, Malformed, "the will has QoS 3")
	d.check(ValidTopic(m.Topic), BadTopic, "the will topic is empty or has a wildcard")
	return &m, p.willDelay
}

// DecodePublish decodes a PUBLISH. Its topic is empty only if it has an alias.
func DecodePublish(v Version, flags byte, body []byte) (Publish, error) {
	d := decoder{rest: body, version: v}
	pub := Publish{Duplicate: flags&8 != 0}
	qos, topic := flags>>1&3, d.string()
	d.check(qos <= 2, Malformed, "PUBLISH has QoS 3")
	d.check(qos > 0 || !pub.Duplicate, Malformed, "PUBLISH has QoS 0 and the DUP flag")
	if qos > 0 {
		pub.ID = d.packetID()
	}
	p := d.properties(messageProps | 1<<propAlias)
	d.check(topic != "" || p.alias != 0, ProtocolError, "PUBLISH has neither a topic nor an alias")
	d.check(!HasWildcard(topic), BadTopic, "the topic of PUBLISH has a wildcard")
	pub.Message, pub.Alias = p.message, p.alias
	pub.Topic, pub.QoS, pub.Retain = topic, qos, flags&1 != 0
	pub.Payload = d.take(len(d.rest))
	return pub, d.finish()
}

// DecodeAck decodes a PUBACK, PUBREC, PUBREL or PUBCOMP.
func DecodeAck(v Version, t Type, body []byte) (Ack, error) {
	d := decoder{rest: body, version: v}
	a := Ack{Type: t, ID: d.packetID()}
	if v == V5 && len(d.rest) > 0 {
		a.Code = Code(d.byte())
	}
	if len(d.rest) > 0 {
		d.properties(ackProps)
	}
	return a, d.finish()
}

// DecodeSubscribe decodes a SUBSCRIBE or UNSUBSCRIBE. It does not check the syntax of the filters.
func DecodeSubscribe(v Version, t Type, body []byte) (Subscribe, error) {
	d := decoder{rest: body, version: v}
	s := Subscribe{ID: d.packetID()}
	allowed := uint64(1 << propUser)
	if t == TypeSubscribe {
		allowed |= 1 << propSubscriptionID
	}
	s.SubscriptionID = d.properties(allowed).subscriptionID
	d.check(len(d.rest) > 0, ProtocolError, "the packet has no topic filter")
	for len(d.rest) > 0 {
		d.check(len(s.Filters) < ListMax, Unsupported, "the packet has too many topic filters")
		s.Filters = append(s.Filters, d.string())
		if t == TypeSubscribe {
			o := Options(d.byte())
			// Bits 4 and 5 are Retain Handling, from 0 to 2, and the higher bits are reserved. Before MQTT 5 there is only the
			// QoS.
			d.check(o.QoS() <= 2 && o>>4 <= 2 && (v == V5 || o <= 2), Malformed, "the subscription options are invalid")
			s.Options = append(s.Options, o)
		}
	}
	return s, d.finish()
}

// DecodeDisconnect decodes a DISCONNECT.
func DecodeDisconnect(v Version, body []byte) (Disconnect, error) {
	d := decoder{rest: body, version: v}
	var dis Disconnect
	if v == V5 && len(d.rest) > 0 {
		dis.Code = Code(d.byte())
	}
	if len(d.rest) > 0 {
		p := d.properties(ackProps | 1<<propSessionExpiry | 1<<propServerRef)
		dis.SetsExpiry, dis.SessionExpiry = p.has(propSessionExpiry), p.sessionExpiry
	}
	return dis, d.finish()
}
