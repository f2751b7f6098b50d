package listgossip

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// labelQuery asks a member for its label, without which memberlist discards a stream. No memberlist message starts
// with its first byte. The label is no secret: it precedes every packet in clear text.
const labelQuery = "weir-label\n"

// labelTransport answers label queries and passes all other streams to memberlist.
type labelTransport struct {
	memberlist.NodeAwareTransport
	label   string
	timeout time.Duration // for the first byte of a stream
	streams chan net.Conn
	closed  context.Context
	close   func()
}

func withLabelQueries(inner memberlist.NodeAwareTransport, label string, timeout time.Duration) *labelTransport {
	t := &labelTransport{NodeAwareTransport: inner, label: label, timeout: timeout, streams: make(chan net.Conn)}
	t.closed, t.close = context.WithCancel(context.Background())
	go func() {
		for {
			select {
			case conn := <-inner.StreamCh():
				go t.route(conn)
			case <-t.closed.Done():
				return
			}
		}
	}()
	return t
}

// StreamCh implements memberlist.Transport.
func (t *labelTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. The inner transport may be delivering a stream until it has stopped.
func (t *labelTransport) Shutdown() error {
	defer t.close()
	return t.NodeAwareTransport.Shutdown()
}

func (t *labelTransport) route(conn net.Conn) {
	first := make([]byte, 1)
	err := conn.SetDeadline(time.Now().Add(t.timeout))
	if err == nil {
		_, err = io.ReadFull(conn, first)
	}
	switch {
	case err != nil:
	case first[0] == labelQuery[0]:
		// Unread bytes would turn the close into a reset. A failure here is the client's to report.
		_, _ = io.CopyN(io.Discard, conn, int64(len(labelQuery)-1))
		_ = memberlist.AddLabelHeaderToStream(conn, t.label)
	default:
		select {
		case t.streams <- replayConn{conn, io.MultiReader(bytes.NewReader(first), conn)}:
			return
		case <-t.closed.Done():
		}
	}
	_ = conn.Close()
}

// replayConn is a connection whose first bytes were already read once.
type replayConn struct {
	net.Conn
	reader io.Reader
}

func (c replayConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// queryLabel returns the label of the member at the other end of conn, and closes conn.
func queryLabel(conn net.Conn) (label string, err error) {
	defer func() { _ = conn.Close() }() // the response is complete or useless
	if _, err = io.WriteString(conn, labelQuery); err == nil {
		_, label, err = memberlist.RemoveLabelHeaderFromStream(conn)
	}
	if err != nil || label == "" {
		return "", errors.New("the peer is not weir gossip, or runs an older release; use a cluster address")
	}
	return label, nil
}
