package simgrpc

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"time"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
)

// SilenceMax stands in for HTTP/2's pings: it ends the connection of a client that has gone.
const SilenceMax = 5 * time.Second

// Request is a call with its one message.
type Request struct {
	Method  string
	Header  map[string]string
	Message []byte
	Open    time.Duration `json:",omitempty"` // for how long a stream stays open after it
	Timeout time.Duration `json:",omitempty"` // ends the call's scope, unless it is 0
}

// Response is all that the server sends.
type Response struct {
	grpcwire.Status
	Messages [][]byte
}

// Transport implements grpcwire.Transport.
type Transport struct{}

// Serve implements grpcwire.Transport.
func (Transport) Serve(h host.Host, c *grpcwire.Conn) error {
	in, out := json.NewDecoder(c), json.NewEncoder(c)
	for c.Accepting.Err() == nil {
		c.SetDeadlines(h.Now().Add(SilenceMax), 0)
		s := stream{h: h, accepting: c.Accepting}
		if err := in.Decode(&s.request); err != nil {
			return err
		}
		prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(s.request.Message)))
		s.in = bytes.NewReader(append(prefix, s.request.Message...))
		var until host.Time
		if s.request.Timeout > 0 {
			until = h.Now().Add(s.request.Timeout)
		}
		sc, cancel := c.Scope.Child(until)
		s.response.Status = c.Handle(sc, &s)
		cancel()
		c.SetDeadlines(0, h.Now().Add(SilenceMax))
		if err := out.Encode(s.response); err != nil {
			return err
		}
	}
	return nil
}

type stream struct {
	h         host.Host
	accepting *host.Scope
	request   Request
	in        io.Reader
	response  Response
	partial   []byte // of a message that is not written to its end
}

func (s *stream) Method() string { return s.request.Method }

func (s *stream) Header(name string) string { return s.request.Header[name] }

func (s *stream) Read(p []byte, timeout time.Duration) error {
	_, err := io.ReadFull(s.in, p)
	if err != nil && timeout == 0 && s.request.Open > 0 {
		_ = s.h.Sleep(s.accepting, s.request.Open) // the stream ends either way
	}
	return err
}

func (s *stream) Write(p []byte, _ time.Duration) error {
	s.partial = append(s.partial, p...)
	for len(s.partial) >= grpcwire.PrefixBytes {
		end := grpcwire.PrefixBytes + int(binary.BigEndian.Uint32(s.partial[1:]))
		if end > len(s.partial) {
			break
		}
		s.response.Messages = append(s.response.Messages, s.partial[grpcwire.PrefixBytes:end])
		s.partial = s.partial[end:]
	}
	return nil
}

// Do makes a call. The caller sets the connection's deadlines, and closes it after an error.
func Do(conn io.ReadWriter, r Request) (response Response, _ error) {
	if err := json.NewEncoder(conn).Encode(r); err != nil {
		return response, err
	}
	err := json.NewDecoder(conn).Decode(&response)
	return response, err
}
