package amqpconn

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

func TestTheHandshakeSendsEachMethodOnItsChannel(t *testing.T) {
	start := amqpwire.Method{ID: amqpwire.ConnectionStartOK, Text: "PLAIN", Data: []byte("\x00ann\x00pw")}
	tune := amqpwire.Method{ID: amqpwire.ConnectionTuneOK, Heartbeat: 4}
	open := amqpwire.Method{ID: amqpwire.ConnectionOpen, Text: "/"}
	channel := amqpwire.Method{ID: amqpwire.ChannelOpen}
	want := []Step{
		{[]byte(amqpwire.ProtocolHeader), amqpwire.ConnectionStart},
		{start.Append(nil, 0), amqpwire.ConnectionTune},
		{Request: tune.Append(nil, 0)},
		{open.Append(nil, 0), amqpwire.ConnectionOpenOK},
		{channel.Append(nil, 1), amqpwire.ChannelOpenOK},
	}
	handshake := Handshake{Credentials: Plain("ann", "pw"), Heartbeat: 4}
	require.Equal(t, want, handshake.Steps())

	handshake.Pipelined = true
	tuneAndOpen := Step{open.Append(tune.Append(nil, 0), 0), amqpwire.ConnectionOpenOK}
	require.Equal(t, []Step{want[0], want[1], tuneAndOpen, want[4]}, handshake.Steps())
}

func TestReadJoinsTheFramesOfOneMessage(t *testing.T) {
	heartbeat := amqpwire.Frame{Type: amqpwire.FrameHeartbeat}.Append(nil)
	ack := amqpwire.Method{ID: amqpwire.BasicAck, Tag: 1}
	for name, body := range map[string][]byte{
		"no body frame":   nil,
		"one body frame":  []byte("x"),
		"two body frames": make([]byte, amqpwire.FrameMin),
	} {
		delivery := Message{
			Method:     amqpwire.Method{ID: amqpwire.BasicDeliver, Tag: 7},
			Properties: amqpwire.Properties{amqpwire.ContentType: []byte("text/plain")},
			Body:       body,
		}
		r := bytes.NewReader(slices.Concat(heartbeat, EncodeContent(delivery.Method, delivery.Properties, body), Encode(ack)))
		for _, want := range []Message{delivery, {Method: ack}} {
			got, err := Read(r)
			require.NoError(t, err, name)
			require.Equal(t, want, *got, name)
		}
	}
}

func TestAPartOfAFrameIsNoFrame(t *testing.T) {
	frame := Encode(amqpwire.Method{ID: amqpwire.BasicAck})
	for arrived := range len(frame) {
		_, err := Read(bytes.NewReader(frame[:arrived]))
		require.Error(t, err)
	}
}

func TestABodyThatNoHeaderAnnouncedIsRefused(t *testing.T) {
	_, err := Read(bytes.NewReader(amqpwire.Frame{Type: amqpwire.FrameBody, Payload: []byte("x")}.Append(nil)))
	require.ErrorContains(t, err, "longer than its header says")
}
