package queueclient

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// RemotingPort is where brokers serve RocketMQ's remoting protocol.
const RemotingPort = "9876"

// Remoting sends a request whose fields are names and values in turn. The codes from PullNotFound to
// QueryNotFound count as success, because they are ordinary outcomes of a pull or a query.
func (c *Client) Remoting(code int, body []byte, wait time.Duration, fields ...any) (remotingconn.Frame, Reply) {
	if !c.KeepsRemoting() {
		c.Close()
	}
	if !c.connect(RemotingPort) {
		return remotingconn.Frame{}, c.reply(notDone)
	}
	c.sentAt = c.w.Now()
	f, err := remotingconn.Call(c.conn, c.remotingRequest(code, body, fields), wait)
	unavailable := f.Code == remotingconn.SystemError || f.Code == remotingconn.SystemBusy
	switch {
	case err != nil:
	case unavailable && strings.Contains(f.Remark, "quota"):
		return f, c.reply(result{check.Failed, "TOO_MANY_REQUESTS", f.Remark})
	case unavailable:
	case f.Code == remotingconn.Success || f.Code >= remotingconn.PullNotFound && f.Code <= remotingconn.QueryNotFound:
		return f, c.reply(succeeded)
	default:
		return f, c.reply(result{check.Failed, fmt.Sprint(f.Code), f.Remark})
	}
	c.leave()
	return f, c.reply(unknown)
}

// KeepsRemoting reports whether a request would now use the connection of the last.
func (c *Client) KeepsRemoting() bool {
	brokers := c.w.Brokers()
	idle := time.Duration(c.w.Now()-c.sentAt) > 30*time.Second // a real client would have sent a heartbeat
	return c.conn != nil && !idle && c.addr == brokers[c.broker%len(brokers)]+":"+c.Login.port(RemotingPort)
}

func (c *Client) remotingRequest(code int, body []byte, fields []any) remotingconn.Frame {
	f := remotingconn.Frame{Code: code, Fields: map[string]string{}, Body: body}
	for pair := range slices.Chunk(fields, 2) {
		f.Fields[fmt.Sprint(pair[0])] = fmt.Sprint(pair[1])
	}
	if c.Login != nil {
		f.Fields["AccessKey"] = c.Login.KeyID
		signed := ""
		for _, name := range slices.Sorted(maps.Keys(f.Fields)) {
			signed += f.Fields[name]
		}
		f.Fields["Signature"] = base64.StdEncoding.EncodeToString([]byte(mac(sha1.New, c.Login.Secret, signed+string(body))))
	}
	return f
}
