package queueclient

import (
	"errors"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// WorkAMQPCrowded counts the light clients that were served beside one that the broker had no memory for.
const WorkAMQPCrowded = "light AMQP clients served beside a refused one"

const (
	// ClientMemory must be the pool of each broker. The other workloads need a small part of it.
	ClientMemory = 8 << 20
	// The greedy user halves its demand after each refusal. The light one asks for more than the last that was refused,
	// and than any connection gets without room.
	greedyBytesMax, greedyBytesMin, lightBytes = 1 << 20, 128 << 10, 200 << 10
	// channelBytes is about the memory of an open channel.
	channelBytes = 1 << 10
	// opensAtOnce requests, and their replies, fit the smallest network buffer. So the client is reading when a refusal
	// comes.
	opensAtOnce = 200
)

var errCrowdingFailed = errors.New("a connection has failed while a user filled the broker's memory")

// Crowd has one user open channels until the broker refuses it. Another must then still be able to open many.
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
		return k.openChannels(bytes / channelBytes)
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

// openChannels reports whether the broker has admitted so many more channels.
func (c *AMQPClient) openChannels(count int) (admitted bool, _ error) {
	open := wire.Method{ID: wire.ChannelOpen}
	for first := 0; first < count; first += opensAtOnce {
		var frames []byte
		opens := min(opensAtOnce, count-first)
		for i := range opens {
			frames = open.Append(frames, amqpconn.Channel+1+uint16(first+i))
		}
		if !c.write(frames) {
			return false, errCrowdingFailed
		}
		for range opens {
			if admitted, err := c.awaitOpened(); !admitted {
				return false, err
			}
		}
	}
	return true, nil
}

func (c *AMQPClient) awaitOpened() (admitted bool, _ error) {
	switch m, err := c.channel.Await(c.deadline(), wire.ChannelOpenOK, wire.ChannelClose, wire.ConnectionClose); {
	case err != nil:
	case m.ID == wire.ChannelOpenOK:
		return true, nil
	case m.Code == wire.ResourceError && strings.Contains(m.Text, "--memory"):
		return false, nil
	}
	return false, errCrowdingFailed
}
