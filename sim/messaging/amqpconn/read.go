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
// goes on after a timeout needs a [Conn].
func Read(r io.Reader) (*Message, error) {
	var a assembler
	for {
		frame, err := ReadFrame(r)
		if err != nil {
			return nil, err
		}
		complete, err := a.add(frame)
		if err != nil {
			return nil, err
		}
		if complete {
			return &a.partial, nil
		}
	}
}

// assembler joins the frames of one message.
type assembler struct {
	partial  Message
	bodySize uint64
}

func (a *assembler) add(frame amqpwire.Frame) (complete bool, _ error) {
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
