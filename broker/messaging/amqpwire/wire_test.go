package amqpwire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func payloadOf(t testing.TB, encoded []byte) []byte {
	f, err := DecodeFrame(encoded[:FrameSize(encoded)])
	require.NoError(t, err)
	return f.Payload
}

var sampleTable = Table{}.With("s", String("text")).
	With("a", Array(True(), Table{}.With("n", Number(KindInt, -2)).Value()))

func TestMethodsHaveTheLayoutOfTheSpecification(t *testing.T) {
	for want, m := range map[string]Method{
		"\x00\x3c\x00\x28\x00\x00\x01x\x01k\x01":               {ID: BasicPublish, Exchange: "x", Key: "k", Mandatory: true},
		"\x00\x3c\x00\x78\x00\x00\x00\x00\x00\x00\x01\x02\x02": {ID: BasicNack, Tag: 258, Requeue: true},
		"\x00\x32\x00\x0a\x00\x00\x01q\x0a\x00\x00\x00\x04\x01at\x01": {
			ID: QueueDeclare, Queue: "q", Durable: true, AutoDelete: true, Args: Table{}.With("a", True()),
		},
	} {
		require.Equal(t, want, string(payloadOf(t, m.Append(nil, 1))))
		var got Method
		require.NoError(t, got.Decode([]byte(want)))
		require.Equal(t, m, got)
		for n := range want {
			require.Error(t, got.Decode([]byte(want[:n])))
		}
	}
}

func TestIntegersKeepTheirSign(t *testing.T) {
	for kind, want := range map[byte]int64{'s': -2, 'u': 65534} {
		n, ok := Value{kind, []byte{0xff, 0xfe}}.Int()
		require.True(t, ok)
		require.Equal(t, want, n)
	}
}

func TestNestingIsBounded(t *testing.T) {
	table := Table{}
	for depth := range depthMax + 2 {
		err := new(Properties).Decode((&Properties{Headers: table}).Append(nil))
		require.Equal(t, depth > depthMax, err != nil)
		table = Table{}.With("t", table.Value())
	}
}

func FuzzDecode(f *testing.F) {
	for _, id := range []MethodID{ConnectionStartOK, ChannelClose, ExchangeDeclare, BasicConsume, BasicGetOK} {
		f.Add(payloadOf(f, (&Method{ID: id, Queue: "q", Text: "t", Args: sampleTable}).Append(nil, 1)))
	}
	properties := Properties{Headers: sampleTable, DeliveryMode: {2}, Timestamp: make([]byte, 8), ClusterID: {}}
	f.Add(payloadOf(f, AppendContent(nil, 1, &properties, nil, FrameMin)))
	f.Fuzz(func(t *testing.T, p []byte) {
		var m, again Method
		if m.Decode(p) == nil {
			require.NoError(t, again.Decode(payloadOf(t, m.Append(nil, 1))))
			require.Equal(t, m, again)
		}
		var properties Properties
		if _, encoded, err := DecodeHeader(p); err == nil && properties.Decode(encoded) == nil {
			require.Equal(t, encoded, properties.Append(nil))
		}
		rebuilt := Table{}
		for name, v := range Table(p).All {
			_, isInt := v.Int()
			require.False(t, isInt && v.IsTrue())
			rebuilt = rebuilt.With(string(name), v)
		}
		require.Equal(t, string(p[:len(rebuilt)]), string(rebuilt))
	})
}

func TestAContentHeaderOfAnotherClassIsUnexpected(t *testing.T) {
	_, _, err := DecodeHeader(make([]byte, 14))
	var refusal *Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, UnexpectedFrame, refusal.Code)
}
