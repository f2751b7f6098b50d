package remoting

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

// The codes of remoting requests and responses, by RocketMQ's names.
const (
	SendMessage          = 10
	PullMessage          = 11
	QueryConsumerOffset  = 14
	UpdateConsumerOffset = 15
	GetMaxOffset         = 30
	ConsumerSendMsgBack  = 36
	EndTransaction       = 37
	LockBatchMQ          = 41
	GetRouteInfoByTopic  = 105
	SendMessageV2        = 310

	Success              = 0
	SystemBusy           = 2
	PullNotFound         = 19
	PullRetryImmediately = 20
)

// Fields are those of a frame's header.
type Fields = map[string]string

// Frame is a request or a response. Its header is JSON, as by default in the Java client.
type Frame struct {
	Code    int    `json:"code"`
	Version int    `json:"version"`
	Flag    int    `json:"flag"`
	ID      int32  `json:"opaque"`
	Remark  string `json:"remark,omitempty"`
	Fields  Fields `json:"extFields"`
	Body    []byte `json:"-"`
}

// version is that of rocketmq-client 4.9.8.
const version = 409

// Client is one connection, which concurrent calls share.
type Client struct {
	ctx     context.Context // ends with the connection
	conn    net.Conn
	lastID  atomic.Int32
	waiting sync.Map // of each request's ID, a chan *Frame
}

// Dial returns a Client that lasts as long as ctx.
func Dial(ctx context.Context, addr string) (*Client, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	c := &Client{ctx: ctx, conn: conn}
	go func() { fail(c.readAll()) }()
	return c, nil
}

func (c *Client) readAll() error {
	for in := bufio.NewReaderSize(c.conn, 64<<10); ; {
		var prefix [8]byte
		if _, err := io.ReadFull(in, prefix[:]); err != nil {
			return err
		}
		rest, headerBytes := make([]byte, binary.BigEndian.Uint32(prefix[:])-4), binary.BigEndian.Uint32(prefix[4:])
		if _, err := io.ReadFull(in, rest); err != nil {
			return err
		}
		f := &Frame{Body: rest[headerBytes:]}
		if err := json.Unmarshal(rest[:headerBytes], f); err != nil {
			return err
		}
		if caller, found := c.waiting.Load(f.ID); found && f.Flag&1 != 0 {
			caller.(chan *Frame) <- f
		}
	}
}

// Call fails unless the code of the response is Success or allowed.
func (c *Client) Call(code int, fields Fields, body []byte, allowed ...int) (*Frame, error) {
	id, response := c.lastID.Add(1), make(chan *Frame, 1)
	c.waiting.Store(id, response)
	defer c.waiting.Delete(id)
	header, _ := json.Marshal(Frame{Code: code, Version: version, ID: id, Fields: fields}) // only integers and strings
	prefix := binary.BigEndian.AppendUint32(nil, uint32(4+len(header)+len(body)))
	prefix = binary.BigEndian.AppendUint32(prefix, uint32(len(header)))
	if _, err := c.conn.Write(slices.Concat(prefix, header, body)); err != nil {
		return nil, err
	}
	select {
	case <-c.ctx.Done():
		return nil, context.Cause(c.ctx)
	case f := <-response:
		if f.Code != Success && !slices.Contains(allowed, f.Code) {
			return nil, fmt.Errorf("request %d: code %d: %s", code, f.Code, f.Remark)
		}
		return f, nil
	}
}

// Bodies returns those of the messages in the response to a pull. Their hosts must have IPv4 addresses.
func (f *Frame) Bodies() (bodies [][]byte) {
	const bodyAt = 88
	for b := f.Body; len(b) > 0; b = b[binary.BigEndian.Uint32(b):] {
		bodies = append(bodies, b[bodyAt:][:binary.BigEndian.Uint32(b[bodyAt-4:])])
	}
	return bodies
}
