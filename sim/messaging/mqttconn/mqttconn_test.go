package mqttconn

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPacketsHaveTheBytesOfTheSpecification(t *testing.T) {
	everything := Connect{
		ClientID: "c", KeepAlive: 4, User: "u", Password: "p", SessionExpiry: 9, ReceiveMaximum: 2,
		Will: &Will{Topic: "t", Payload: []byte("w"), QoS: 1, Retain: true, Delay: 3},
	}
	repeated := Publish{ID: 7, Topic: "t", Payload: []byte("x"), QoS: 2, Retain: true, Duplicate: true}
	for name, c := range map[string]struct {
		got  []byte
		want string
	}{
		"CONNECT":             {Connect{Clean: true}.Encode(V311), "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"},
		"CONNECT of a bridge": {Connect{Bridge: true}.Encode(V31), "\x10\x0e\x00\x06MQIsdp\x83\x00\x00\x00\x00\x00"},
		"CONNECT with everything": {
			everything.Encode(V5),
			"\x10\x28\x00\x04MQTT\x05\xec\x00\x04" +
				"\x08\x11\x00\x00\x00\x09\x21\x00\x02\x00\x01c" + // the properties and the client id
				"\x05\x18\x00\x00\x00\x03\x00\x01t\x00\x01w" + // the will
				"\x00\x01u\x00\x01p",
		},
		"PUBLISH at QoS 0":     {Publish{ID: 7, Topic: "t"}.Encode(V311), "\x30\x03\x00\x01t"},
		"PUBLISH at QoS 2":     {repeated.Encode(V5), "\x3d\x07\x00\x01t\x00\x07\x00x"},
		"SUBSCRIBE":            {Subscribe{ID: 1, Filter: "t", QoS: 2}.Encode(V311), "\x82\x06\x00\x01\x00\x01t\x02"},
		"UNSUBSCRIBE":          {Unsubscribe{ID: 1, Filter: "t"}.Encode(V5), "\xa2\x06\x00\x01\x00\x00\x01t"},
		"PUBACK":               {Ack(TypePuback, 7), "\x40\x02\x00\x07"},
		"PUBREL":               {Ack(TypePubrel, 7), "\x62\x02\x00\x07"},
		"PINGREQ":              {Pingreq(), "\xc0\x00"},
		"DISCONNECT":           {Disconnect(), "\xe0\x00"},
		"DISCONNECT with will": {DisconnectWithWill(), "\xe0\x01\x04"},
	} {
		assert.Equal(t, c.want, string(c.got), name)
	}
}

func TestTheServersPacketsAreDecoded(t *testing.T) {
	for name, c := range map[string]struct {
		encoded string
		want    Packet
	}{
		"CONNACK":    {"\x20\x03\x01\x00\x00", Packet{SessionPresent: true}},
		"PUBACK":     {"\x40\x02\x00\x07", Packet{ID: 7}},
		"PUBREC":     {"\x50\x03\x00\x07\x97", Packet{ID: 7, Code: 0x97}},
		"SUBACK":     {"\x90\x04\x00\x07\x00\x01", Packet{ID: 7, Code: 1}},
		"PINGRESP":   {"\xd0\x00", Packet{}},
		"DISCONNECT": {"\xe0\x01\x8e", Packet{Code: CodeTakenOver}},
	} {
		got, err := V5.Read(strings.NewReader(c.encoded))
		require.NoError(t, err, name)
		assert.Equal(t, name, got.Type.String())
		got.Frame = Frame{}
		assert.Equal(t, c.want, got, name)
	}
}

func TestAPacketIsReadOnlyWhenComplete(t *testing.T) {
	sent := Publish{
		ID: 7, Topic: "t", QoS: 1, Retain: true, Duplicate: true,
		Payload:    make([]byte, 200), // the packet's length takes two bytes
		Properties: Properties{UTF8: true, Expiry: 70_000, ContentType: "text", User: []UserProperty{{"a", "b"}}},
	}
	encoded := sent.Encode(V5)
	for arrived := range len(encoded) {
		_, err := V5.Read(bytes.NewReader(encoded[:arrived]))
		require.Error(t, err)
	}

	r := bytes.NewReader(bytes.Repeat(encoded, 2))
	p, err := V5.Read(r)
	require.NoError(t, err)
	properties, err := DecodeProperties(p.EncodedProperties)
	require.NoError(t, err)
	require.Equal(t, sent, Publish{p.ID, p.Topic, p.Payload, p.QoS, p.Retain, p.Duplicate, properties})
	require.Equal(t, len(encoded), r.Len(), "the second packet stays unread")
}

func TestMalformedPacketsAreRefused(t *testing.T) {
	for name, encoded := range map[string]string{
		"a length of five bytes":  "\x30\xff\xff\xff\xff\x01",
		"a client's packet":       string(Pingreq()),
		"PUBREL without its flag": "\x60\x02\x00\x07",
		"a short CONNACK":         "\x20\x01\x00",
		"a topic beyond the body": "\x30\x03\x00\x09t",
		"QoS 3":                   string(Publish{ID: 1, Topic: "t", QoS: 3}.Encode(V5)),
	} {
		_, err := V5.Read(strings.NewReader(encoded))
		assert.ErrorIs(t, err, ErrMalformed, name)
	}
}

func TestAMessageOfQoS2IsNewOnlyOnceUntilItsRelease(t *testing.T) {
	publish := &Packet{Frame: Frame{Type: TypePublish}, ID: 7, QoS: 2}
	release := &Packet{Frame: Frame{Type: TypePubrel}, ID: 7}
	var r Receiver
	for i, step := range []struct {
		packet *Packet
		ack    Type
		isNew  bool
	}{
		{publish, TypePubrec, true}, {publish, TypePubrec, false}, {release, TypePubcomp, false}, {publish, TypePubrec, true},
	} {
		ack, isNew := r.Accept(step.packet)
		assert.Equal(t, Ack(step.ack, 7), ack, i)
		assert.Equal(t, step.isNew, isNew, i)
	}
}
