package mqttproto

import (
	"encoding/binary"
	"math/bits"
	"strings"
)

// reasonBytesMax shortens reason strings, which may quote what the client sent.
const reasonBytesMax = 512

// Encoder appends the packets that a server sends to one client.
type Encoder struct {
	Version   Version
	PacketMax int // the largest packet that the client accepts
}

func varintSize(n int) int { return (bits.Len(uint(n|1)) + 6) / 7 }

func appendHeader(dst []byte, t Type, flags byte, length int) []byte {
	return binary.AppendUvarint(append(dst, byte(t)<<4|flags), uint64(length))
}

func appendString[S string | []byte](dst []byte, s S) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(s))), s...)
}

// appendPacket appends a packet whose body is head, the properties in MQTT 5, and tail.
func (e Encoder) appendPacket(dst []byte, t Type, head, properties, tail []byte) []byte {
	if e.Version == V5 {
		head = append(binary.AppendUvarint(head, uint64(len(properties))), properties...)
	}
	dst = appendHeader(dst, t, fixedFlags(t), len(head)+len(tail))
	return append(append(dst, head...), tail...)
}

// reason returns the encoded Reason String property. It returns nil if text is empty, or if the packet, whose body has
// others bytes besides, would exceed the client's limit.
func (e Encoder) reason(text string, others int) []byte {
	const framing = 12 // the fixed header, and the lengths of the properties and the string
	text = strings.ToValidUTF8(text[:min(len(text), reasonBytesMax)], "")
	if text == "" || framing+others+len(text) > e.PacketMax {
		return nil
	}
	return appendString([]byte{propReason}, strings.ReplaceAll(text, "\x00", ""))
}

// AppendConnack accepts a connection.
func (e Encoder) AppendConnack(dst []byte, c Connack) []byte {
	head := []byte{0, byte(Success)}
	if c.SessionPresent {
		head[0] = 1
	}
	p := binary.BigEndian.AppendUint16([]byte{propReceiveMax}, c.ReceiveMax)
	p = binary.BigEndian.AppendUint16(append(p, propAliasMax), c.AliasMax)
	p = binary.BigEndian.AppendUint32(append(p, propPacketMax), c.PacketMax)
	if c.SessionExpiry != 0 {
		p = binary.BigEndian.AppendUint32(append(p, propSessionExpiry), c.SessionExpiry)
	}
	if c.KeepAlive != 0 {
		p = binary.BigEndian.AppendUint16(append(p, propKeepAlive), c.KeepAlive)
	}
	if c.AssignedID != "" {
		p = appendString(append(p, propAssignedID), c.AssignedID)
	}
	return e.appendPacket(dst, TypeConnack, head, p, nil)
}

// AppendRefusal refuses a connection. It appends nothing where 3.1.1 has the server close without a CONNACK.
func (e Encoder) AppendRefusal(dst []byte, why *Error) []byte {
	cause := why.Code
	if cause == ShuttingDown || cause == TakenOver || cause == Administrative { // which only DISCONNECT has
		cause = Unavailable
	}
	code := byte(cause)
	if e.Version != V5 {
		switch cause {
		case BadVersion:
			code = 1
		case BadClientID:
			code = 2
		case Unavailable, Busy, QuotaExceeded:
			code = 3
		case BadCredentials:
			code = 4
		case NotAuthorized:
			code = 5
		default:
			return dst
		}
	}
	return e.appendPacket(dst, TypeConnack, []byte{0, code}, e.reason(why.Reason, 2), nil)
}

// AppendDisconnect tells a client why its connection ends. 3.1.1 has no such packet.
func (e Encoder) AppendDisconnect(dst []byte, why *Error) []byte {
	if e.Version != V5 {
		return dst
	}
	code := why.Code
	if code == Unavailable { // which only CONNACK has
		code = Busy
	}
	return e.appendPacket(dst, TypeDisconnect, []byte{byte(code)}, e.reason(why.Reason, 1), nil)
}

// AppendAck appends an acknowledgement. 3.1.1 cannot carry its code.
func (e Encoder) AppendAck(dst []byte, a Ack) []byte {
	if e.Version != V5 || a.Code == Success {
		return binary.BigEndian.AppendUint16(appendHeader(dst, a.Type, fixedFlags(a.Type), 2), a.ID)
	}
	head := append(binary.BigEndian.AppendUint16(nil, a.ID), byte(a.Code))
	return e.appendPacket(dst, a.Type, head, e.reason(a.Reason, len(head)), nil)
}

// AppendSuback appends a SUBACK or UNSUBACK, with a code for each filter. The code of a granted QoS is its number.
func (e Encoder) AppendSuback(dst []byte, t Type, id uint16, codes []Code, reason string) []byte {
	var tail []byte
	for _, code := range codes {
		switch {
		case e.Version == V5:
			tail = append(tail, byte(code))
		case t == TypeSuback:
			tail = append(tail, min(byte(code), 0x80))
		}
	}
	return e.appendPacket(dst, t, binary.BigEndian.AppendUint16(nil, id), e.reason(reason, 2+len(tail)), tail)
}

// AppendPingresp appends a PINGRESP.
func (Encoder) AppendPingresp(dst []byte) []byte { return appendHeader(dst, TypePingresp, 0, 0) }

// Fits reports whether the client accepts a PUBLISH of this size.
func (e Encoder) Fits(p *Publish) bool {
	length, _ := e.publishLength(p)
	return Header{Length: length}.Size() <= e.PacketMax
}

// publishLength returns the size of a PUBLISH's body, and of the properties in it. Each property takes one byte for its
// identifier, and each string two for its length. It must agree with AppendPublishHead.
func (e Encoder) publishLength(p *Publish) (body, properties int) {
	body = 2 + len(p.Topic) + len(p.Payload)
	if p.QoS > 0 {
		body += 2
	}
	if e.Version != V5 {
		return body, 0
	}
	if p.UTF8 {
		properties += 2
	}
	if p.Expires {
		properties += 5
	}
	for _, n := range [...]int{len(p.ContentType), len(p.ResponseTopic), len(p.Correlation)} {
		if n > 0 {
			properties += 3 + n
		}
	}
	for _, u := range p.User {
		properties += 5 + len(u.Name) + len(u.Value)
	}
	for _, id := range p.SubscriptionIDs {
		properties += 1 + varintSize(int(id))
	}
	return body + varintSize(properties) + properties, properties
}

// AppendPublishHead appends a PUBLISH up to its payload, which the caller sends next.
func (e Encoder) AppendPublishHead(dst []byte, p *Publish) []byte {
	flags := p.QoS << 1
	if p.Retain {
		flags |= 1
	}
	if p.Duplicate {
		flags |= 8
	}
	length, properties := e.publishLength(p)
	dst = appendString(appendHeader(dst, TypePublish, flags, length), p.Topic)
	if p.QoS > 0 {
		dst = binary.BigEndian.AppendUint16(dst, p.ID)
	}
	if e.Version != V5 {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(properties))
	if p.UTF8 {
		dst = append(dst, propPayloadFormat, 1)
	}
	if p.Expires {
		dst = binary.BigEndian.AppendUint32(append(dst, propMessageExpiry), p.Expiry)
	}
	if p.ContentType != "" {
		dst = appendString(append(dst, propContentType), p.ContentType)
	}
	if p.ResponseTopic != "" {
		dst = appendString(append(dst, propResponseTopic), p.ResponseTopic)
	}
	if len(p.Correlation) > 0 {
		dst = appendString(append(dst, propCorrelation), p.Correlation)
	}
	for _, u := range p.User {
		dst = appendString(appendString(append(dst, propUser), u.Name), u.Value)
	}
	for _, id := range p.SubscriptionIDs {
		dst = binary.AppendUvarint(append(dst, propSubscriptionID), uint64(id))
	}
	return dst
}
