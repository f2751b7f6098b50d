package amqp

import (
	"encoding/binary"
	"math"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
)

// propertyNames are the names of a message's properties in JSON.
var propertyNames = [len(wire.Properties{})]string{
	wire.ContentType: "content_type", wire.ContentEncoding: "content_encoding", wire.Headers: "headers",
	wire.DeliveryMode: "delivery_mode", wire.Priority: "priority", wire.CorrelationID: "correlation_id",
	wire.ReplyTo: "reply_to", wire.Expiration: "expiration", wire.MessageID: "message_id", wire.Timestamp: "timestamp",
	wire.Type: "type", wire.UserID: "user_id", wire.AppID: "app_id", wire.ClusterID: "cluster_id",
}

// propertiesOf reads the properties of a message from JSON. Like RabbitMQ, it ignores names that it does not know.
func propertiesOf(fields wire.Table) (p wire.Properties, err error) {
	for i, name := range propertyNames {
		v := fields.Get(name)
		if v.Kind == 0 || v.Kind == wire.KindVoid {
			continue
		}
		p[i], err = encodeProperty(i, v)
		if err != nil {
			break
		}
	}
	return p, err
}

func encodeProperty(property int, v wire.Value) ([]byte, error) {
	name := propertyNames[property]
	n, isInt := v.Int()
	switch property {
	case wire.DeliveryMode, wire.Priority:
		if !isInt || n < 0 || n > math.MaxUint8 {
			return nil, precondition("the property %s must be a number from 0 to %d", name, math.MaxUint8)
		}
		return []byte{byte(n)}, nil
	case wire.Timestamp:
		if !isInt || n < 0 {
			return nil, precondition("the property %s must be a number of seconds since 1970", name)
		}
		return binary.BigEndian.AppendUint64(nil, uint64(n)), nil
	case wire.Headers:
		if v.Kind != wire.KindTable && len(v.Data) > 0 { // PHP writes an empty object as an empty list
			return nil, precondition("the property %s must be an object", name)
		}
	default:
		if v.Kind != wire.KindString || len(v.Data) > wire.ShortMax {
			return nil, precondition("the property %s must be a string of at most %d bytes", name, wire.ShortMax)
		}
	}
	return append([]byte{}, v.Data...), nil // nil would be an absent property
}

// shownProperties are the properties of a message in a response.
type shownProperties wire.Table

// MarshalJSON writes no properties as an empty list, as RabbitMQ does.
func (p shownProperties) MarshalJSON() ([]byte, error) {
	if len(p) == 0 {
		return []byte("[]"), nil
	}
	return wire.Table(p).MarshalJSON()
}

// showProperties is the inverse of propertiesOf.
func showProperties(p *wire.Properties) shownProperties {
	var fields wire.Table
	for i, value := range p {
		v := wire.Value{Kind: wire.KindString, Data: value}
		switch {
		case value == nil:
			continue
		case i == wire.DeliveryMode || i == wire.Priority:
			v = wire.Number(wire.KindInt, int64(value[0]))
		case i == wire.Timestamp:
			v.Kind = wire.KindTime
		case i == wire.Headers:
			v.Kind = wire.KindTable
		}
		fields = fields.With(propertyNames[i], v)
	}
	return shownProperties(fields)
}
