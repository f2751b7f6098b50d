package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/metadata"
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
func (k *remoter) pipeline(requests ...string) (responses []*remotingwire.Frame) {
	_, err := k.conn.Write([]byte(strings.Join(requests, "")))
	k.must(err)
	for range requests {
		f := k.next()
		assert.Zero(k.t, f.Code, f.Remark)
		responses = append(responses, f)
	}
	return responses
}

// The sizes put messages inside the read buffer, across its end and beyond its size.
func TestPipelinedRemotingMessagesStayIntact(t *testing.T) {
	body := func(i int) string { return strings.Repeat(fmt.Sprintf("%03d", i), 1+5*i*i) }
	var sends, pulls []string
	for i := range 40 {
		sends = append(sends, remotingRequest(310, i, body(i), "b="+wireTopic, "e=0"))
		pulls = append(pulls, remotingRequest(11, i, "", "topic="+wireTopic, "queueId=0", "consumerGroup=g",
			"sysFlag=4", "maxMsgNums=1", fmt.Sprint("queueOffset=", i)))
	}
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		k.call(105, 0, "")
		for _, f := range k.pipeline(sends...) {
			assert.Equal(t, fmt.Sprint(f.ID), f.Fields.Get("queueOffset"))
		}
		for some := range slices.Chunk(pulls, 4) {
			for _, f := range k.pipeline(some...) {
				assert.True(t, strings.Contains(string(f.Body), body(int(f.ID))), "offset %d", f.ID)
			}
		}
	})
}

func TestNoRemotingSendHoldsUpTheNextRequest(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		k.call(105, 0, "")
		for _, field := range []string{
			"e=0", "i=DELAY\x011", "i=TIMER_DELIVER_MS\x01" + fmt.Sprint(c.h.Wall().UnixMilli()+60_000),
			"b=%RETRY%g", "i=TRAN_MSG\x01true",
		} {
			send := remotingRequest(310, 1, "x", "a=producers", "b="+wireTopic, field)
			route := remotingRequest(105, 2, "", "topic="+wireTopic)
			assert.EqualValues(t, 2, k.pipeline(send, route)[0].ID, "%q", field)
		}
	})
}
