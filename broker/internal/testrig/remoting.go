package testrig

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/host"
)

// RemotingClient is a remoting client. Its requests are about queue 0 of Topic and the group "g", unless they name
// others.
type RemotingClient struct {
	*Client
	ID      string
	Key     AccessKey
	Notices int // that the members have changed
}

func (c *Client) Remoting(m *Node, id string) *RemotingClient {
	return &RemotingClient{Client: c.To(m).At(RemotingPort), ID: id}
}

// NoResponse makes RemotingClient.Call expect silence in place of a response code.
const NoResponse = -1

// Post sends a request with fields of the form name=value, and does not wait for the response.
func (k *RemotingClient) Post(code int16, body string, fields ...string) {
	f := &remotingwire.Frame{Encoding: remotingwire.Binary, Code: code, Body: []byte(body), Fields: remotingwire.Fields{
		{Name: "topic", Value: Topic},
		{Name: "queueId", Value: "0"},
		{Name: "consumerGroup", Value: "g"},
		{Name: "maxMsgNums", Value: "32"},
		{Name: "AccessKey", Value: k.Key.ID},
	}}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		f.Fields.Set(name, value)
	}
	mac := hmac.New(sha1.New, []byte(k.Key.Secret))
	f.Fields.Sort()
	for _, field := range f.Fields {
		mac.Write([]byte(field.Value))
	}
	mac.Write(f.Body)
	f.Fields.Set("Signature", base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	slices.Reverse(f.Fields) // the broker must not rely on their order
	k.Connect()
	k.Conn.SetDeadlines(k.Host.Now().Add(time.Minute), 0)
	_, err := k.Conn.Write(append(f.Head(), body...))
	k.Must(err)
}

// Call is Post, and expects a code in the response.
func (k *RemotingClient) Call(code, want int16, body string, fields ...string) (f *remotingwire.Frame) {
	k.T.Helper()
	k.Post(code, body, fields...)
	if want == NoResponse {
		k.Conn.SetDeadlines(k.Host.Now().Add(time.Second), 0)
		_, err := k.Conn.Read(make([]byte, 1))
		assert.ErrorIs(k.T, err, host.ErrTimeout)
		return nil
	}
	for f = k.Next(); f.Flags&remotingwire.IsResponse == 0; f = k.Next() {
		k.Notices++
	}
	assert.Equal(k.T, want, f.Code, "request %d %v: %s", code, fields, f.Remark)
	return f
}

func (k *RemotingClient) Next() *remotingwire.Frame {
	read := func(n int) []byte {
		b := make([]byte, n)
		_, err := io.ReadFull(k.Conn, b)
		k.Must(err)
		return b
	}
	prefix, err := remotingwire.DecodePrefix([remotingwire.PrefixBytes]byte(read(remotingwire.PrefixBytes)))
	k.Must(err)
	f, err := remotingwire.DecodeHeader(prefix.Encoding, read(prefix.HeaderBytes))
	k.Must(err)
	f.Body = read(prefix.BodyBytes)
	return f
}

func (k *RemotingClient) Subscribe(tags string, version int) {
	k.Call(remotingwire.Heartbeat, remotingwire.Success,
		fmt.Sprintf(`{"clientID":%q,"consumerDataSet":[{"groupName":"g","subscriptionDataSet":`+
			`[{"topic":%q,"subString":%q,"subVersion":%d}]}]}`, k.ID, Topic, tags, version))
}

func (k *RemotingClient) Locks() bool {
	body := fmt.Sprintf(`{"consumerGroup":"g","clientId":%q,"mqSet":[{"topic":%q}]}`, k.ID, Topic)
	return strings.Contains(string(k.Call(remotingwire.LockBatchMQ, remotingwire.Success, body).Body), Topic)
}
