package remoting_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

// remotingRequest encodes a request with a JSON header. Its fields have the form name=value.
func remotingRequest(code int16, id int, body string, fields ...string) string {
	f := remotingwire.Frame{Code: code, ID: int32(id), Body: []byte(body)}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		f.Fields.Set(name, value)
	}
	return string(f.Head()) + body
}

// pipeline writes requests at once, and returns their responses in the order of arrival. All must succeed.
func pipeline(k *testrig.RemotingClient, requests ...string) (responses []*remotingwire.Frame) {
	_, err := k.Conn.Write([]byte(strings.Join(requests, "")))
	k.Must(err)
	for range requests {
		f := k.Next()
		assert.Zero(k.T, f.Code, f.Remark)
		responses = append(responses, f)
	}
	return responses
}

// The sizes put messages inside the read buffer, across its end and beyond its size.
func TestPipelinedRemotingMessagesStayIntact(t *testing.T) {
	body := func(i int) string { return strings.Repeat(fmt.Sprintf("%03d", i), 1+5*i*i) }
	var sends, pulls []string
	for i := range 40 {
		sends = append(sends, remotingRequest(remotingwire.SendMessageV2, i, body(i), "b="+testrig.Topic, "e=0"))
		pulls = append(pulls, remotingRequest(remotingwire.PullMessage, i, "", "topic="+testrig.Topic, "queueId=0",
			"consumerGroup=g",
			"sysFlag=4", "maxMsgNums=1", fmt.Sprint("queueOffset=", i)))
	}
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		for _, f := range pipeline(k, sends...) {
			assert.Equal(t, fmt.Sprint(f.ID), f.Fields.Get("queueOffset"))
		}
		for some := range slices.Chunk(pulls, 4) {
			for _, f := range pipeline(k, some...) {
				assert.True(t, strings.Contains(string(f.Body), body(int(f.ID))), "offset %d", f.ID)
			}
		}
	})
}

func TestNoRemotingSendHoldsUpTheNextRequest(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		for _, field := range []string{
			"e=0", "i=DELAY\x011", "i=TIMER_DELIVER_MS\x01" + fmt.Sprint(c.Host.Wall().UnixMilli()+60_000),
			"b=%RETRY%g", "i=TRAN_MSG\x01true",
		} {
			send := remotingRequest(remotingwire.SendMessageV2, 1, "x", "a=producers", "b="+testrig.Topic, field)
			route := remotingRequest(remotingwire.GetRouteInfoByTopic, 2, "", "topic="+testrig.Topic)
			assert.EqualValues(t, 2, pipeline(k, send, route)[0].ID, "%q", field)
		}
	})
}
