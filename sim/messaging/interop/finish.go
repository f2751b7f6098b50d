package interop

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
)

const (
	drainPause = 500 * time.Millisecond
	// drainQuiet exceeds the longest lease, of 30 s, and a clock error that the run waits out.
	drainQuiet = 50 * time.Second
)

// Finisher is a Client after the faults.
type Finisher struct{ *Client }

// inEachSpace runs a step as the user who owns each topic.
func (c Finisher) inEachSpace(step func() error) error {
	for _, c.as = range c.session[:len(c.spaces)] {
		if err := step(); err != nil {
			return fmt.Errorf("%s: %w", c.as.stored(), err)
		}
	}
	return nil
}

// Heal ends what is under way after the faults: the setup, transactions, new partitions, quotas and retention.
func (c Finisher) Heal() error {
	c.settingUp = false // its client has stopped
	if !c.setUp() {
		return fmt.Errorf("step %d of the setup: %w", c.setUpSteps, errRequest)
	}
	for ; len(c.transactionalIDs) > 0; c.transactionalIDs = c.transactionalIDs[1:] {
		if c.initProducer(c.transactionalIDs[0]) == nil {
			return fmt.Errorf("abort the transaction of %s: %w", c.transactionalIDs[0], errRequest)
		}
	}
	err := c.inEachSpace(func() error {
		if !c.grow() {
			return fmt.Errorf("add a partition: %w", errRequest)
		}
		if !installer(c).setQuota(0) {
			return fmt.Errorf("remove the quota: %w", errRequest)
		}
		if c.settings.retention == 0 {
			return nil
		}
		if !c.admin().Alter(kmsg.ConfigResourceTypeTopic, c.as.stored(), "retention.ms", "-1") {
			return fmt.Errorf("end the retention limit: %w", errRequest)
		}
		c.as.allowExpiry(c.settings.retention, c.w.Now())
		return nil
	})
	c.healed, c.healedAt = err == nil, c.w.Now()
	return err
}

// WriteLast has every protocol write once more, so that every reader has to get past whatever was removed.
func (c Finisher) WriteLast() error {
	return c.inEachSpace(func() error {
		for _, writer := range c.settings.writers()[len(c.as.lastWriters):] {
			if !c.write(writer) {
				return fmt.Errorf("write over %s: %w", writer, errRequest)
			}
			c.as.lastWriters = append(c.as.lastWriters, writer)
		}
		return nil
	})
}

// Drain reads until every audience has all that it is owed.
func (c Finisher) Drain() error { return c.inEachSpace(c.drain) }

func (c Finisher) drain() error {
	for quietSince := c.Host.Now(); ; {
		var missing error
		progressed := false
		for _, by := range c.settings.audiences() {
			owed := c.as.owed(by)
			if len(owed) == 0 {
				continue
			}
			missing = errors.Join(missing, fmt.Errorf("%d messages have not reached %s, such as %s", len(owed), by, owed[0]))
			c.began = c.w.Now()
			c.read(by)
			progressed = progressed || len(c.as.owed(by)) < len(owed)
		}
		switch {
		case missing == nil:
			c.countUnread()
			return nil
		case progressed:
			quietSince = c.Host.Now()
		case c.Host.Now().Sub(quietSince) > drainQuiet || !c.pause(drainPause):
			return missing
		}
	}
}

func (c Finisher) countUnread() {
	for _, m := range c.as.messages {
		if m.outcome == check.OK && !slices.Contains(m.readBy, queueConsumers) && c.as.mayBeRemoved(m) {
			c.w.Count(WorkRemoved)
		}
	}
}

// ReadBack has a new Kafka consumer read each topic. A queue has deleted its messages by then.
func (c Finisher) ReadBack() error {
	return c.inEachSpace(func() error {
		found := map[check.Value]bool{}
		if err := c.fetch(map[int32]int64{}, found); err != nil || c.settings.queue {
			return err
		}
		if err := c.as.requireKept(found); err != nil {
			c.w.Violated("%s: %w", c.as.stored(), err)
		}
		return nil
	})
}
