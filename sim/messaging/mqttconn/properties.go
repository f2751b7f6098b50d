package mqttconn

import (
	"encoding/binary"
	"fmt"
)

// The identifiers of a message's properties (MQTT 5, section 3.3.2.3).
const (
	propertyPayloadFormat = 0x01
	propertyMessageExpiry = 0x02
	propertyContentType   = 0x03
	propertyResponseTopic = 0x08
	propertyCorrelation   = 0x09
	propertyTopicAlias    = 0x23
	propertyUser          = 0x26
)

// Properties are those of a message in V5. One that is zero is absent.
type Properties struct {
	UTF8                                    bool
	Expiry                                  uint32 // seconds
	Alias                                   uint16 // of its topic, on one connection
	ContentType, ResponseTopic, Correlation string
	User                                    []UserProperty
}

// UserProperty is a header of a message.
type UserProperty struct{ Name, Value string }

func (p *Properties) encode() (encoded []byte) {
	if p.UTF8 {
		encoded = append(encoded, propertyPayloadFormat, 1)
	}
	if p.Expiry > 0 {
		encoded = binary.BigEndian.AppendUint32(append(encoded, propertyMessageExpiry), p.Expiry)
	}
	if p.Alias > 0 {
		encoded = binary.BigEndian.AppendUint16(append(encoded, propertyTopicAlias), p.Alias)
	}
	appendText := func(id byte, text string) {
		if text != "" {
			encoded = appendBytes(append(encoded, id), text)
		}
	}
	appendText(propertyContentType, p.ContentType)
	appendText(propertyResponseTopic, p.ResponseTopic)
	appendText(propertyCorrelation, p.Correlation)
	for _, u := range p.User {
		encoded = appendBytes(appendBytes(append(encoded, propertyUser), u.Name), u.Value)
	}
	return encoded
}

// DecodeProperties refuses topic aliases and subscription identifiers, because this package never asks for them.
func DecodeProperties(encoded []byte) (p Properties, _ error) {
	f := fields{rest: encoded}
	text := func() string { return string(f.take(uint64(f.uint16()))) }
	for len(f.rest) > 0 {
		switch id := f.take(1)[0]; id {
		case propertyPayloadFormat:
			p.UTF8 = f.take(1)[0] == 1
		case propertyMessageExpiry:
			p.Expiry = uint32(f.uint16())<<16 | uint32(f.uint16())
		case propertyContentType:
			p.ContentType = text()
		case propertyResponseTopic:
			p.ResponseTopic = text()
		case propertyCorrelation:
			p.Correlation = text()
		case propertyUser:
			p.User = append(p.User, UserProperty{text(), text()})
		default:
			return p, fmt.Errorf("unexpected property %#x", id)
		}
	}
	if f.short {
		return p, ErrMalformed
	}
	return p, nil
}
