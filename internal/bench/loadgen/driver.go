package loadgen

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// Driver connects the clients of one protocol for one run.
type Driver interface {
	// Open creates what the run needs, starts the consumers and returns the producers. The clients report to rec.
	// ctx ends when the run has been measured.
	Open(ctx context.Context, rec *Recorder) ([]Producer, error)
	// Close releases the clients. Run calls it once, after Open's context has ended, and also if Open has failed. A Send
	// may still be blocked. ctx is the one that Run was given, so it has ended if the run was interrupted.
	Close(ctx context.Context) error
}

// Producer is a client that sends. One goroutine calls it.
type Producer interface {
	// Send blocks while the client takes no more messages. It reports the outcome to the Recorder exactly once, before or
	// after it returns.
	Send(ctx context.Context, m Message)
}

// Flusher is a Producer that holds messages back until more follow.
type Flusher interface {
	// Flush sends those messages. Run calls it when no more will follow soon.
	Flush(ctx context.Context)
}

// SendFunc is a Producer that needs nothing but Send.
type SendFunc func(ctx context.Context, m Message)

// Send calls f.
func (f SendFunc) Send(ctx context.Context, m Message) { f(ctx, m) }

// Message is a message to send.
type Message struct {
	Scheduled time.Duration // since the start of the load; negative for the probe that precedes it
	Sequence  int           // within its producer
	Payload   []byte        // shared with other messages, so it must not be changed
}

// probeTime is the scheduled time of a probe.
const probeTime = -time.Nanosecond

// StampSize is the length of a stamp, and so the smallest payload that Body can stamp.
const StampSize = 16

// Stamp returns the scheduled time as decimal digits, which every protocol and language can carry.
func (m Message) Stamp() string { return fmt.Sprintf("%0*d", StampSize, int64(m.Scheduled)) }

// Body returns a copy of the payload that begins with the stamp, from which a consumer learns the message's age.
func (m Message) Body() []byte {
	body := slices.Clone(m.Payload)
	copy(body, m.Stamp())
	return body
}

// ParseStamp returns the scheduled time at the start of a body.
func ParseStamp(body []byte) (time.Duration, error) {
	nanoseconds, err := strconv.ParseInt(string(body[:min(len(body), StampSize)]), 10, 64)
	if err != nil || len(body) < StampSize {
		return 0, fmt.Errorf("the message %.20q does not begin with its send time", body)
	}
	return time.Duration(nanoseconds), nil
}
