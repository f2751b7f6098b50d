package interop

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// The ordinary readers ask again and again, which hides a broker that fails to wake one that waits.

const (
	// longPoll is how long a waiting reader lets the broker wait.
	longPoll = 8 * time.Second
	// writeAfter lets the reader begin to wait before its message is written.
	writeAfter = time.Second
	// promptly is how soon after its confirmation a message must reach a reader that waits.
	promptly = 3 * time.Second
)

// waitingReaders returns one way to read for each protocol and audience.
func (c Finisher) waitingReaders() (readers []waitingReader) {
	for _, by := range c.settings.audiences() {
		if by != queueConsumers {
			readers = append(readers, waitingReader{by, func() { c.read(by) }})
			continue
		}
		readers = append(readers, waitingReader{by, c.readSQS}, waitingReader{by, c.readMNS}, waitingReader{by, c.readAMQP})
	}
	// The message may lack the tag, and may go to another partition than the one that a fetch waits for.
	return slices.DeleteFunc(readers, func(r waitingReader) bool {
		return r.by == taggedGroup || r.by == kafkaConsumer || r.by == kafkaShare
	})
}

type waitingReader struct {
	by   audience
	read func()
}

// RequireWakeUp has the nth kind of reader, counting round, wait without a word while another client writes a message.
// Nothing else may be owed to it.
func (c Finisher) RequireWakeUp(nth int) error {
	if err := c.Drain(); err != nil {
		return err
	}
	c.as = c.session[0]
	readers := c.waitingReaders()
	reader, space := readers[nth%len(readers)], c.as.space
	writer, first := c.NewClient(c.id+1), len(space.messages)
	defer writer.Close()
	g := host.NewGroup(c.Host, c.Scope)
	g.Go("interop.writer", func(sc *host.Scope) error {
		task := c.Task
		task.Scope = sc
		writer.Begin(task, nil)
		if !writer.pause(writeAfter) || !writer.write(pick(c.Rand, sqs, amqp, rocketMQ)) {
			return fmt.Errorf("write for a reader that waits: %w", errRequest)
		}
		return nil
	})
	c.awaited = func() bool {
		return len(space.messages) > first && slices.Contains(space.messages[first].readBy, reader.by)
	}
	reader.read()
	arrived, readAt := c.awaited(), c.w.Now()
	c.awaited = nil
	if err := g.Wait(); err != nil {
		return err
	}
	// AMQP's reader looks only when its wait is over, so it has a second more.
	if m := space.messages[first]; !arrived || time.Duration(readAt-m.appendedBy) > promptly+time.Second {
		return fmt.Errorf("%s did not wake %s, which was waiting", m, reader.by)
	}
	c.w.Count(WorkWakeUps)
	return nil
}

// wait returns for how long a read lets the broker wait: usual, unless the client is a waiting reader.
func (c *Client) wait(usual time.Duration) time.Duration {
	if c.awaited != nil {
		return longPoll
	}
	return usual
}
