package queueclient

import (
	"errors"
	"strings"

	wire "github.com/weirmq/weir/internal/amqpwire"
)

// WorkAMQPCrowded counts the light clients that were served beside one that the broker had no memory for.
const WorkAMQPCrowded = "light AMQP clients served beside a refused one"

const (
	// ClientMemory must be the pool of each broker. The other workloads need a small part of it.
	ClientMemory = 8 << 20
	// The greedy user halves its messages after each refusal. The light one asks for more than the last that was refused,
	// and than any connection gets without room.
	greedyBytesMax, greedyBytesMin, lightBytes = 1 << 20, 128 << 10, 200 << 10
)

var errCrowdingFailed = errors.New("a connection has failed while a user filled the broker's memory")

// Crowd has one user begin large messages until the broker refuses it. Another must then still be able to begin one.
func (c *AMQPClient) Crowd() error {
	var conns []*AMQPClient
	defer func() {
		for _, k := range conns {
			k.Close()
		}
	}()
	begin := func(user string, bytes int) (admitted bool, _ error) {
		k := c.NewAMQPClient(c.broker)
		k.Task, k.user = c.Task, user
		conns = append(conns, k)
		if !k.dial() || k.broker != c.broker {
			c.broker++
			return false, errCrowdingFailed
		}
		return k.beginMessage(bytes)
	}
	for held, bytes := 0, greedyBytesMax; bytes >= greedyBytesMin; {
		switch admitted, err := begin("greedy", bytes); {
		case err != nil:
			return err
		case !admitted:
			bytes /= 2
		case held > ClientMemory:
			return errors.New("the broker does not refuse a user that holds all its client memory")
		default:
			held += bytes
		}
	}
	switch admitted, err := begin("light", lightBytes); {
	case err != nil:
		return err
	case admitted:
		c.w.Count(WorkAMQPCrowded)
	default:
		c.w.Fail("%s has no memory for a user that holds nothing, because another has taken it all", conns[0].addr)
	}
	return nil
}

// beginMessage sends a content header without its body, and opens another channel to learn whether that was admitted.
func (c *AMQPClient) beginMessage(bytes int) (admitted bool, _ error) {
	publish, open := wire.Method{ID: wire.BasicPublish}, wire.Method{ID: wire.ChannelOpen}
	content := wire.AppendContent(nil, amqpChannel, &wire.Properties{}, make([]byte, bytes), greedyBytesMax)
	frames := append(publish.Append(nil, amqpChannel), content[:wire.FrameSize(content)]...)
	if !c.write(open.Append(frames, amqpChannel+1)) {
		return false, errCrowdingFailed
	}
	switch m := c.read(c.Host.Now().Add(c.Patience)); {
	case m == nil:
	case m.ID == wire.ChannelOpenOK:
		return true, nil
	case m.Code == wire.ResourceError && strings.Contains(m.Text, "--memory"):
		return false, nil
	default:
		c.closed(m)
	}
	return false, errCrowdingFailed
}
