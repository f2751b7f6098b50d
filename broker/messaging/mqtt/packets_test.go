package mqtt_test

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// This file has the parts of MQTT 5 that mqttconn lacks, because no other client uses them. The numbers come from the
// specification, so that a wrong constant in the broker fails a test.

const typeAuth mqttconn.Type = 15

// The reason codes that these tests send, besides mqttconn.CodeFailure.
const (
	codeSuccess             = 0x00
	codeNormalDisconnection = 0x00
)

// reasonNames has the reason codes that these tests expect (section 2.4).
var reasonNames = map[byte]string{
	0x00: "success",
	0x81: "malformed packet",
	0x82: "protocol error",
	0x83: "implementation specific error",
	0x85: "client identifier not valid",
	0x86: "bad user name or password",
	0x87: "not authorized",
	0x88: "server unavailable",
	0x8c: "bad authentication method",
	0x8d: "keep alive timeout",
	0x8e: "session taken over",
	0x8f: "topic filter invalid",
	0x90: "topic name invalid",
	0x94: "topic alias invalid",
	0x95: "packet too large",
	0x97: "quota exceeded",
	0x98: "administrative action",
	0xa0: "maximum connect time",
}

func reasonName(code byte) string {
	if name, ok := reasonNames[code]; ok {
		return name
	}
	return fmt.Sprintf("reason %#02x", code)
}

// The subscription options, which share a byte with the QoS (section 3.8.3.1).
const (
	noLocal           = 0x04
	retainAsPublished = 0x08
	sendRetainedIfNew = 0x10
	sendNoRetained    = 0x20
)

// propertyID identifies a property (section 2.2.2.2). Its methods encode the property with a value.
type propertyID byte

const (
	subscriptionIdentifier     propertyID = 0x0b // a value below 128 takes one byte
	sessionExpiryInterval      propertyID = 0x11
	authenticationMethod       propertyID = 0x15
	authenticationData         propertyID = 0x16
	requestProblemInformation  propertyID = 0x17
	willDelayInterval          propertyID = 0x18
	requestResponseInformation propertyID = 0x19
	serverReference            propertyID = 0x1c
	reasonString               propertyID = 0x1f
	topicAliasMaximum          propertyID = 0x22
	userProperty               propertyID = 0x26
	maximumPacketSize          propertyID = 0x27
)

// properties holds any number of encoded properties.
type properties []byte

func (id propertyID) uint8(n uint8) properties { return properties{byte(id), n} }

func (id propertyID) uint16(n uint16) properties {
	return binary.BigEndian.AppendUint16(properties{byte(id)}, n)
}

func (id propertyID) uint32(n uint32) properties {
	return binary.BigEndian.AppendUint32(properties{byte(id)}, n)
}

func (id propertyID) text(s string) properties { return appendText(properties{byte(id)}, s) }

func (id propertyID) pair(name, value string) properties { return appendText(id.text(name), value) }

func appendText(dst []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(s))), s...)
}

func appendProperties(dst []byte, list ...properties) []byte {
	all := slices.Concat(list...)
	return append(binary.AppendUvarint(dst, uint64(len(all))), all...)
}

// connectPacket is a CONNECT with Clean Start. Unlike mqttconn.Connect, it has no properties but the given ones.
// If it has some for a will, it has a will for the topic t.
type connectPacket struct {
	keepAlive        uint16 // in seconds
	properties, will properties
}

func (p connectPacket) encode() []byte {
	const cleanStart, hasWill = 0x02, 0x04
	flags := byte(cleanStart)
	payload := appendText(nil, "other")
	if p.will != nil {
		flags |= hasWill
		payload = appendProperties(payload, p.will)
		payload = appendText(payload, "t")
		payload = appendText(payload, "gone")
	}
	body := append(appendText(nil, "MQTT"), byte(mqttconn.V5), flags)
	body = binary.BigEndian.AppendUint16(body, p.keepAlive)
	body = appendProperties(body, p.properties)
	return mqttconn.Frame{Type: mqttconn.TypeConnect, Body: append(body, payload...)}.Encode()
}

// publishPacket has QoS 0 and no payload.
func publishPacket(topic string, list ...properties) []byte {
	body := appendProperties(appendText(nil, topic), list...)
	return mqttconn.Frame{Type: mqttconn.TypePublish, Body: body}.Encode()
}

// longestPublishHeader announces the longest body that MQTT can express.
func longestPublishHeader() []byte {
	const bodyBytes = 1<<28 - 1
	return binary.AppendUvarint([]byte{byte(mqttconn.TypePublish) << 4}, bodyBytes)
}

func pubrecPacket(id uint16, code byte, list ...properties) []byte {
	body := append(binary.BigEndian.AppendUint16(nil, id), code)
	if len(list) > 0 {
		body = appendProperties(body, list...)
	}
	return mqttconn.Frame{Type: mqttconn.TypePubrec, Body: body}.Encode()
}

func subscribePacket(filter string, options byte, list ...properties) []byte {
	frame := filterFrame(mqttconn.TypeSubscribe, filter, list)
	frame.Body = append(frame.Body, options)
	return frame.Encode()
}

func unsubscribePacket(filter string, list ...properties) []byte {
	return filterFrame(mqttconn.TypeUnsubscribe, filter, list).Encode()
}

func filterFrame(t mqttconn.Type, filter string, list []properties) mqttconn.Frame {
	const packetID = 1
	const reservedFlags = 0x02
	body := appendProperties(binary.BigEndian.AppendUint16(nil, packetID), list...)
	return mqttconn.Frame{Type: t, Flags: reservedFlags, Body: appendText(body, filter)}
}

func disconnectPacket(list ...properties) []byte {
	body := appendProperties([]byte{codeNormalDisconnection}, list...)
	return mqttconn.Frame{Type: mqttconn.TypeDisconnect, Body: body}.Encode()
}

func authPacket() []byte { return mqttconn.Frame{Type: typeAuth}.Encode() }
