package amqp

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
)

func TestReportsKeepTheirFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/report-v1.json")
	require.NoError(t, err)
	var call struct {
		Request  peerRequest  `json:"request"`
		Response peerResponse `json:"response"`
	}
	require.NoError(t, json.Unmarshal(golden, &call))
	require.Equal(t, eventCounts{
		eventPublish: 1, eventPublishIn: 2, eventPublishOut: 3, eventDropped: 4, eventReturned: 5, eventDeliver: 6,
		eventDeliverNoAck: 7, eventGet: 8, eventGetNoAck: 9, eventGetEmpty: 10, eventRedeliver: 11, eventAck: 12,
	}, call.Response.Readings[0].Total)
	again, err := json.Marshal(call)
	require.NoError(t, err)
	require.JSONEq(t, string(golden), string(again))
}

func FuzzPeerRequest(f *testing.F) {
	f.Add([]byte(`{"subjects":[{"vhost":"v"}],"clients":{"action":"count"}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if request, err := decodePeerRequest(body); err == nil {
			require.LessOrEqual(t, len(request.Subjects), subjectsAtOnce)
		}
	})
}

// The properties of an accepted message must be valid AMQP, and a get must show them so that they can be published.
func FuzzPublishRequest(f *testing.F) {
	f.Add([]byte(`{"routing_key":"","payload":"/w==","payload_encoding":"base64",
		"properties":{"priority":3,"timestamp":5,"type":"","headers":{"a":[1,null]}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var request publishRequest
		if decodeJSON(body, &request) != nil {
			return
		}
		a, err := request.arriving("")
		if err != nil {
			require.Equal(t, statusBadRequest, apiErrorOf(err).status)
			return
		}
		var properties wire.Properties
		require.NoError(t, properties.Decode(a.content[:a.bodyAt]))
		shown, err := json.Marshal(showProperties(&properties))
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(shown, &request.Properties))
		again, err := request.arriving("")
		require.NoError(t, err)
		require.Equal(t, a.content, again.content)
	})
}
