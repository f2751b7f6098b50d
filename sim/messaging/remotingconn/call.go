package remotingconn

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// The codes of requests, by RocketMQ's names.
const (
	PullMessage               = 11
	QueryConsumerOffset       = 14
	UpdateConsumerOffset      = 15
	GetMaxOffset              = 30
	Heartbeat                 = 34
	UnregisterClient          = 35
	ConsumerSendMsgBack       = 36
	EndTransaction            = 37
	GetConsumerListByGroup    = 38
	CheckTransactionState     = 39
	LockBatchMQ               = 41
	UnlockBatchMQ             = 42
	GetRouteInfoByTopic       = 105
	InvokeBrokerToResetOffset = 222
	SendMessageV2             = 310
	SendBatchMessage          = 320
)

// The codes of responses.
const (
	Success              = 0
	SystemError          = 1
	SystemBusy           = 2
	PullNotFound         = 19
	PullRetryImmediately = 20
	PullOffsetMoved      = 21
	QueryNotFound        = 22
)

// lengthBytes is the size of each of the two lengths that begin a frame: that of the rest of the frame, and that of its
// JSON header.
const lengthBytes = 4

// Frame is a request or a response.
type Frame struct {
	Code   int               `json:"code"`
	Flag   int               `json:"flag"`
	Remark string            `json:"remark"`
	Fields map[string]string `json:"extFields"`
	Body   []byte            `json:"-"`

	// Checks are the broker's checks of transactions that came before this response.
	Checks []Frame `json:"-"`
}

// IsResponse is false for the frame of a request that got none.
func (f *Frame) IsResponse() bool { return f.Flag&1 != 0 }

func (f *Frame) encode() []byte {
	header, _ := json.Marshal(f) // it has only integers and strings
	prefix := binary.BigEndian.AppendUint32(nil, uint32(lengthBytes+len(header)+len(f.Body)))
	prefix = binary.BigEndian.AppendUint32(prefix, uint32(len(header)))
	return slices.Concat(prefix, header, f.Body)
}

// decode decodes what follows the first length of a frame.
func decode(frame []byte) (Frame, error) {
	bodyAt := lengthBytes + binary.BigEndian.Uint32(frame)
	f := Frame{Body: frame[bodyAt:]}
	err := json.Unmarshal(frame[lengthBytes:bodyAt], &f)
	return f, err
}

// Call sends a request and returns its response. wait is its long poll.
func Call(c *clientconn.Conn, request Frame, wait time.Duration) (Frame, error) {
	if err := c.Send(request.encode()); err != nil {
		return Frame{}, err
	}
	var checks []Frame
	for until := c.StartRequest(wait); ; {
		encoded, err := clientconn.Receive(c, until, clientconn.ReadSized)
		if err != nil {
			return Frame{Checks: checks}, err
		}
		f, err := decode(encoded)
		if err != nil || f.IsResponse() {
			f.Checks = checks
			return f, err
		}
		if f.Code == CheckTransactionState { // the broker's own requests need no response
			checks = append(checks, f)
		}
	}
}

// Message is one of those that a pull returns.
type Message struct {
	Offset, Position int64
	Retries          int
	Body             string
}

// Messages decodes the response to a pull.
func (f *Frame) Messages() (list []Message) {
	const offsetAt, positionAt, retriesAt, bodyAt = 20, 28, 72, 88
	order := binary.BigEndian
	for b := f.Body; len(b) > 0; b = b[order.Uint32(b):] {
		list = append(list, Message{
			Offset: int64(order.Uint64(b[offsetAt:])), Position: int64(order.Uint64(b[positionAt:])),
			Retries: int(order.Uint32(b[retriesAt:])), Body: string(b[bodyAt:][:order.Uint32(b[bodyAt-4:])]),
		})
	}
	return list
}
