package amqpconn

import (
	"io"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

// Message is a method, with its content if it has any.
type Message struct {
	amqpwire.Method
	Properties amqpwire.Properties
	Body       []byte
}

// FrameSize returns the size of the first frame in data, or 0 if a part of that frame has yet to arrive.
func FrameSize(data []byte) int {
	if len(data) < amqpwire.PrefixBytes || int64(len(data)) < amqpwire.FrameSize(data) {
		return 0
	}
	return int(amqpwire.FrameSize(data))
}

// ReadFrame reads one frame and nothing beyond it.
func ReadFrame(r io.Reader) (amqpwire.Frame, error) {
	prefix := make([]byte, amqpwire.PrefixBytes)
	if _, err := io.ReadFull(r, prefix); err != nil {
		return amqpwire.Frame{}, err
	}
	frame := make([]byte, amqpwire.FrameSize(prefix))
	copy(frame, prefix)
	if _, err := io.ReadFull(r, frame[len(prefix):]); err != nil {
		return amqpwire.Frame{}, err
	}
	return amqpwire.DecodeFrame(frame)
}

// Read reads one message and nothing beyond it. It skips heartbeats. An error loses what it has read, so a client that
// goes on after a timeout needs a buffer, [FrameSize] and an [Assembler] instead.
func Read(r io.Reader) (*Message, error) {
	var assembler Assembler
	for {
		frame, err := ReadFrame(r)
		if err != nil {
			return nil, err
		}
		m, err := assembler.Add(frame)
		if m != nil || err != nil {
			return m, err
		}
	}
}

// Assembler joins the frames of one channel into messages. Its zero value is ready for use.
type Assembler struct {
	partial  Message
	bodySize uint64
}

// Add takes the next frame, and returns the message that it completes, or nil.
func (a *Assembler) Add(frame amqpwire.Frame) (*Message, error) {
	complete, err := a.decode(frame)
	if err != nil || !complete {
		return nil, err
	}
	return new(a.partial), nil
}

func (a *Assembler) decode(frame amqpwire.Frame) (complete bool, _ error) {
	m := &a.partial
	switch frame.Type {
	case amqpwire.FrameMethod:
		*m = Message{}
		err := m.Decode(frame.Payload)
		hasContent := m.ID == amqpwire.BasicDeliver || m.ID == amqpwire.BasicGetOK || m.ID == amqpwire.BasicReturn
		return !hasContent, err
	case amqpwire.FrameHeader:
		size, properties, err := amqpwire.DecodeHeader(frame.Payload)
		if err != nil {
			return false, err
		}
		a.bodySize = size
		return size == 0, m.Properties.Decode(properties)
	case amqpwire.FrameBody:
		m.Body = append(m.Body, frame.Payload...)
		if uint64(len(m.Body)) > a.bodySize {
			return false, amqpwire.Errorf(amqpwire.FrameError, "the body is longer than its header says")
		}
		return uint64(len(m.Body)) == a.bodySize, nil
	default:
		return false, nil
	}
}
