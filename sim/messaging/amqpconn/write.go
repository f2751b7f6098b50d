package amqpconn

import (
	"cmp"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

// Channel is the channel that the handshake opens.
const Channel = 1

// Encode returns the frame of a method. The methods of the connection go on channel 0, and all others on [Channel].
func Encode(m amqpwire.Method) []byte {
	if m.ID < amqpwire.ChannelOpen {
		return m.Append(nil, 0)
	}
	return m.Append(nil, Channel)
}

// EncodeContent returns the frames of a method and its content, with body frames of a size that every peer accepts.
func EncodeContent(m amqpwire.Method, properties amqpwire.Properties, body []byte) []byte {
	return amqpwire.AppendContent(Encode(m), Channel, &properties, body, amqpwire.FrameMin)
}

// Plain returns the credentials of the PLAIN mechanism.
func Plain(user, password string) []byte { return []byte("\x00" + user + "\x00" + password) }

// Handshake is what a client says to open a connection and [Channel].
type Handshake struct {
	Mechanism        string // PLAIN if empty
	Credentials      []byte
	ClientProperties amqpwire.Table
	VirtualHost      string // "/" if empty

	ChannelMax uint16
	FrameMax   uint32
	Heartbeat  uint16 // in seconds

	// Pipelined sends Connection.TuneOk and Connection.Open in one write. Otherwise each method has a write of its own,
	// so that a test can count its requests by counting writes.
	Pipelined bool
}

// Step is one write and the method that answers it. Response is 0 if the broker sends no answer.
type Step struct {
	Request  []byte
	Response amqpwire.MethodID
}

// Steps returns the steps from the protocol header to Channel.OpenOk.
func (h Handshake) Steps() []Step {
	start := Encode(amqpwire.Method{
		ID: amqpwire.ConnectionStartOK, Text: cmp.Or(h.Mechanism, "PLAIN"), Data: h.Credentials, Args: h.ClientProperties,
	})
	tune := Encode(amqpwire.Method{
		ID: amqpwire.ConnectionTuneOK, ChannelMax: h.ChannelMax, FrameMax: h.FrameMax, Heartbeat: h.Heartbeat,
	})
	open := Encode(amqpwire.Method{ID: amqpwire.ConnectionOpen, Text: cmp.Or(h.VirtualHost, "/")})
	steps := []Step{
		{[]byte(amqpwire.ProtocolHeader), amqpwire.ConnectionStart},
		{start, amqpwire.ConnectionTune},
	}
	if h.Pipelined {
		steps = append(steps, Step{append(tune, open...), amqpwire.ConnectionOpenOK})
	} else {
		steps = append(steps, Step{Request: tune}, Step{open, amqpwire.ConnectionOpenOK})
	}
	return append(steps, Step{Encode(amqpwire.Method{ID: amqpwire.ChannelOpen}), amqpwire.ChannelOpenOK})
}
