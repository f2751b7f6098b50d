package queueclient

import (
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/check"
)

// RemotingPort is where brokers serve RocketMQ's remoting protocol.
const RemotingPort = "9876"

// The codes of remoting requests and responses, by RocketMQ's names.
const (
	remotingHeartbeat             = 34
	remotingUnregisterClient      = 35
	remotingEndTransaction        = 37
	remotingCheckTransactionState = 39
	remotingSendMessageV2         = 310

	remotingSuccess       = 0
	remotingSystemError   = 1
	remotingSystemBusy    = 2
	remotingPullNotFound  = 19
	remotingQueryNotFound = 22
)

// RemotingFrame is a request or a response. This client shares no code with the broker.
type RemotingFrame struct {
	Code   int               `json:"code"`
	Flag   int               `json:"flag"`
	Remark string            `json:"remark"`
	Fields map[string]string `json:"extFields"`
	Body   []byte            `json:"-"`

	checks []RemotingFrame // of transactions; they came before this response
}

// Remoting sends a request whose fields are names and values in turn. The codes from remotingPullNotFound to
// remotingQueryNotFound count as success, because they are ordinary outcomes of a pull or a query.
func (c *Client) Remoting(code int, body []byte, wait time.Duration, fields ...any) (RemotingFrame, Reply) {
	if !c.KeepsRemoting() {
		c.Close()
	}
	if !c.connect(RemotingPort) {
		return RemotingFrame{}, c.reply(notDone)
	}
	deadline := c.Host.Now().Add(c.Patience + wait)
	c.conn.SetDeadlines(deadline, deadline)
	c.sentAt = c.w.Now()
	_, err := c.conn.Write(c.encodeRemoting(code, body, fields))
	var f RemotingFrame
	var checks []RemotingFrame
	for err == nil && f.Flag&1 == 0 { // the broker's own requests need no response
		f, err = readRemoting(c.conn)
		if err == nil && f.Flag&1 == 0 && f.Code == remotingCheckTransactionState {
			checks = append(checks, f)
		}
	}
	f.checks = checks
	switch {
	case err != nil:
	case (f.Code == remotingSystemError || f.Code == remotingSystemBusy) && strings.Contains(f.Remark, "quota"):
		return f, c.reply(result{check.Failed, "TOO_MANY_REQUESTS", f.Remark})
	case f.Code == remotingSystemError || f.Code == remotingSystemBusy: // the broker is unavailable
	case f.Code == remotingSuccess || f.Code >= remotingPullNotFound && f.Code <= remotingQueryNotFound:
		return f, c.reply(succeeded)
	default:
		return f, c.reply(result{check.Failed, fmt.Sprint(f.Code), f.Remark})
	}
	c.Close()
	c.broker++
	return f, c.reply(unknown)
}

// KeepsRemoting reports whether a request would now use the connection of the last.
func (c *Client) KeepsRemoting() bool {
	brokers := c.w.Brokers()
	idle := time.Duration(c.w.Now()-c.sentAt) > 30*time.Second // a real client would have sent a heartbeat
	return c.conn != nil && !idle && c.addr == brokers[c.broker%len(brokers)]+":"+c.Login.port(RemotingPort)
}

// IsResponse is false for the frame of a request that got none.
func (f *RemotingFrame) IsResponse() bool { return f.Flag&1 != 0 }

func (c *Client) encodeRemoting(code int, body []byte, fields []any) []byte {
	f := RemotingFrame{Code: code, Fields: map[string]string{}, Body: body}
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
	return f.Encode()
}

// remotingLengthBytes is the size of each of the two lengths that begin a frame: that of the rest of the frame, and
// that of its JSON header.
const remotingLengthBytes = 4

// Encode returns the frame's bytes.
func (f *RemotingFrame) Encode() []byte {
	header, _ := json.Marshal(f) // it has only integers and strings
	prefix := binary.BigEndian.AppendUint32(nil, uint32(remotingLengthBytes+len(header)+len(f.Body)))
	prefix = binary.BigEndian.AppendUint32(prefix, uint32(len(header)))
	return slices.Concat(prefix, header, f.Body)
}

// DecodeRemoting decodes what follows the first length of a frame.
func DecodeRemoting(frame []byte) (RemotingFrame, error) {
	bodyAt := remotingLengthBytes + binary.BigEndian.Uint32(frame)
	f := RemotingFrame{Body: frame[bodyAt:]}
	err := json.Unmarshal(frame[remotingLengthBytes:bodyAt], &f)
	return f, err
}

func readRemoting(in io.Reader) (RemotingFrame, error) {
	var lengths [2 * remotingLengthBytes]byte
	if _, err := io.ReadFull(in, lengths[:]); err != nil {
		return RemotingFrame{}, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(lengths[:]))
	copy(frame, lengths[remotingLengthBytes:])
	if _, err := io.ReadFull(in, frame[remotingLengthBytes:]); err != nil {
		return RemotingFrame{}, err
	}
	return DecodeRemoting(frame)
}

// RemotingMessage is one of those that a pull returns.
type RemotingMessage struct {
	Offset, Position int64
	Retries          int
	Body             string
}

// Messages decodes the response to a pull.
func (f *RemotingFrame) Messages() (list []RemotingMessage) {
	const offsetAt, positionAt, retriesAt, bodyAt = 20, 28, 72, 88
	order := binary.BigEndian
	for b := f.Body; len(b) > 0; b = b[order.Uint32(b):] {
		list = append(list, RemotingMessage{
			Offset: int64(order.Uint64(b[offsetAt:])), Position: int64(order.Uint64(b[positionAt:])),
			Retries: int(order.Uint32(b[retriesAt:])), Body: string(b[bodyAt:][:order.Uint32(b[bodyAt-4:])]),
		})
	}
	return list
}
