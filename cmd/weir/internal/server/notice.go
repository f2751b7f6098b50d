package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/weirmq/weir/broker"
)

// noticeEvery is how often the server looks for the notice file. A termination notice comes minutes before the end.
const noticeEvery = 250 * time.Millisecond

// noticed has the sources of a termination notice, and the time that the broker may drain after one.
type noticed struct {
	seen  <-chan struct{} // closed when the notice file appears; nil without --notice-file
	aws   <-chan TerminationNotice
	drain time.Duration
}

// noticeMargin is kept between a drain and the instance's end, for deregistration and deleting the WAL volume.
const noticeMargin = 20 * time.Second

// drainBefore shortens the drain to end before deadline, unless that is zero. Even a late notice gets a second.
func (n *noticed) drainBefore(deadline, now time.Time) time.Duration {
	if deadline.IsZero() {
		return n.drain
	}
	return min(n.drain, max(deadline.Add(-noticeMargin).Sub(now), time.Second))
}

// watchNotice returns a channel that is closed when the file appears, or nil if file is "". It refuses a file that
// already exists: either that is left from an earlier notice, or the machine is about to go away.
func watchNotice(file string) (<-chan struct{}, error) {
	if file == "" {
		return nil, nil
	}
	switch _, err := os.Stat(file); {
	case err == nil:
		return nil, fmt.Errorf("--notice-file %s already exists; remove it to start", file)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("--notice-file: %w", err)
	}
	seen := make(chan struct{})
	go func() {
		for range time.Tick(noticeEvery) {
			if _, err := os.Stat(file); err == nil {
				close(seen)
				return
			}
		}
	}()
	return seen, nil
}

// drainDelayDefault is two readiness probes at the interval of the Helm chart and most load balancers.
const drainDelayDefault = 10 * time.Second

// drainDelayFlag is --drain-delay, whose default depends on the listeners.
type drainDelayFlag struct {
	value time.Duration
	set   bool
}

func (f *drainDelayFlag) String() string {
	if !f.set {
		return ""
	}
	return f.value.String()
}

// Type implements pflag.Value.
func (*drainDelayFlag) Type() string { return "duration" }

// Set implements pflag.Value.
func (f *drainDelayFlag) Set(s string) (err error) {
	f.value, err = time.ParseDuration(s)
	f.set = true
	return err
}

// orDefault returns the flag's value if it was set, and otherwise the default for these listeners. Kafka alone needs no
// delay, because its clients learn from metadata where to go.
func (f *drainDelayFlag) orDefault(l *broker.Listeners) time.Duration {
	if f.set || len(l.MQTT)+len(l.AMQP)+len(l.SQS)+len(l.MNS)+len(l.RocketMQ)+len(l.Remoting) == 0 {
		return f.value
	}
	return drainDelayDefault
}
