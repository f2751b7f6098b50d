//go:build integration

package amqp

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// line is a queue with dead letters. The body of each message is a word, which may end with its priority.
type line struct {
	*amqp.Channel
	t    *testing.T
	conn *amqp.Connection
	name string
}

func newLine(t *testing.T, url string, extra amqp.Table) *line {
	conn, err := amqp.Dial(url)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	l := &line{t: t, conn: conn, name: t.Name()}
	l.Channel, err = conn.Channel()
	check(t, err)
	check(t, l.Confirm(false))
	args := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": l.name + "-dead"}
	maps.Copy(args, extra)
	_, err = l.QueueDeclare(l.name+"-dead", true, false, false, false, nil)
	check(t, err)
	_, err = l.QueueDeclare(l.name, true, false, false, false, args)
	check(t, err)
	return l
}

// send returns the words that were refused.
func (l *line) send(words, expiration string) string {
	var confirms []*amqp.DeferredConfirmation
	for word := range strings.FieldsSeq(words) {
		m := amqp.Publishing{Body: []byte(word), Expiration: expiration}
		_, _ = fmt.Sscan(word[1:], &m.Priority)
		confirm, err := l.PublishWithDeferredConfirm("", l.name, false, false, m)
		check(l.t, err)
		confirms = append(confirms, confirm)
	}
	var refused []string
	for i, word := range strings.Fields(words) {
		if !confirms[i].Wait() {
			refused = append(refused, word)
		}
	}
	return strings.Join(refused, " ")
}

// rest takes what the queue has.
func (l *line) rest() (words string) {
	for {
		d, found, err := l.Get(l.name, true)
		check(l.t, err)
		if !found {
			return words
		}
		words += " " + string(d.Body)
	}
}

type lineWorker struct {
	*amqp.Channel
	t          *testing.T
	deliveries <-chan amqp.Delivery
}

func (l *line) worker(suffix string, prefetch, priority int) lineWorker {
	ch, err := l.conn.Channel()
	check(l.t, err)
	check(l.t, ch.Qos(prefetch, 0, false))
	deliveries, err := ch.Consume(l.name+suffix, "w", false, false, false, false, amqp.Table{"x-priority": priority})
	check(l.t, err)
	return lineWorker{ch, l.t, deliveries}
}

func (w lineWorker) gets(words string) (last amqp.Delivery) {
	w.t.Helper()
	for word := range strings.FieldsSeq(words) {
		last = next(w.t, w.deliveries)
		equal(w.t, word, string(last.Body))
	}
	return last
}

func TestWhatAQueueKeeps(t *testing.T) {
	url := startServerOrPeer(t)
	for name, c := range map[string]struct {
		args                                          amqp.Table
		sent, ttl, taken, refused, kept, dead, reason string
	}{
		"priorities": {args: amqp.Table{"x-max-priority": 5}, sent: "a1 b5 c d9 e1", kept: "b5 d9 a1 e1 c"},
		"none":       {sent: "a1 b5", kept: "a1 b5"},
		"quorum":     {args: amqp.Table{"x-queue-type": "quorum"}, sent: "a b4 c5 d9 e5", kept: "c5 d9 a e5 b4"},
		"length":     {args: amqp.Table{"x-max-length": 2}, sent: "a b c d", kept: "c d", dead: "a b", reason: "maxlen"},
		"bytes": {
			args: amqp.Table{"x-max-length-bytes": 4}, sent: "aa bb c", kept: "bb c", dead: "aa", reason: "maxlen",
		},
		"length 0": {args: amqp.Table{"x-max-length": 0}, sent: "a b c", taken: "a b", dead: "c", reason: "maxlen"},
		"head": {
			args: amqp.Table{"x-max-length": 2, "x-max-priority": 5}, sent: "a b5 c", kept: "a c", dead: "b5", reason: "maxlen",
		},
		"reject": {
			args: amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"}, sent: "a b c d", taken: "a b", kept: "c",
			refused: "d",
		},
		"reject-dlx": {
			args: amqp.Table{"x-max-length-bytes": 3, "x-overflow": "reject-publish-dlx"}, sent: "aa bb c", kept: "aa c",
			refused: "bb", dead: "bb", reason: "maxlen",
		},
		"TTL 0":        {args: amqp.Table{"x-message-ttl": 0}, sent: "a b c", taken: "a b", dead: "c", reason: "expired"},
		"expiration 0": {sent: "a b", ttl: "0", taken: "a", dead: "b", reason: "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLine(t, url, c.args)
			w := lineWorker{t: t}
			if c.taken != "" {
				w = l.worker("", len(strings.Fields(c.taken)), 0)
			}
			equal(t, c.refused, l.send(c.sent, c.ttl))
			w.gets(c.taken)
			if c.dead != "" {
				equal(t, c.reason, l.worker("-dead", 0, 0).gets(c.dead).Headers["x-first-death-reason"])
			}
			equal(t, c.kept, l.rest())
		})
	}
}

func TestWhichConsumerIsServed(t *testing.T) {
	url := startServerOrPeer(t)
	t.Run("priorities", func(t *testing.T) {
		l := newLine(t, url, nil)
		low, high, middle := l.worker("", 0, -1), l.worker("", 2, 9), l.worker("", 1, 0)
		l.send("a b c d e", "")
		high.gets("a b")
		middle.gets("c")
		low.gets("d e")
	})
	t.Run("single", func(t *testing.T) {
		l := newLine(t, url, amqp.Table{"x-single-active-consumer": true})
		first, second, third := l.worker("", 2, 0), l.worker("", 3, 0), l.worker("", 0, 0)
		l.send("a b c d", "")
		first.gets("a b")
		check(t, first.Close())
		second.gets("a b c")
		check(t, second.Cancel("w", false))
		third.gets("d")
	})
	t.Run("takeover", func(t *testing.T) {
		l := newLine(t, url, amqp.Table{"x-single-active-consumer": true, "x-queue-type": "quorum"})
		first := l.worker("", 5, 0)
		l.send("a", "")
		held := first.gets("a")
		second := l.worker("", 5, 1)
		l.send("b", "")
		check(t, held.Reject(true))
		second.gets("a b")
	})
}

func TestQueueArgumentsAreChecked(t *testing.T) {
	url := startServerOrPeer(t)
	for _, c := range []struct {
		suffix string // "" declares the queue again
		args   amqp.Table
	}{
		{"-new", amqp.Table{"x-max-priority": 256}}, {"-new", amqp.Table{"x-max-length": "1"}},
		{"-new", amqp.Table{"x-overflow": "drop"}}, {"-new", amqp.Table{"x-single-active-consumer": "true"}},
		{"-new", amqp.Table{"x-max-priority": 1, "x-queue-type": "quorum"}},
		{"", amqp.Table{"x-max-priority": 1}}, {"", amqp.Table{"x-max-length": 0}},
		{"", amqp.Table{"x-single-active-consumer": true}},
	} {
		l := newLine(t, url, nil)
		_, err := l.QueueDeclare(l.name+"-dead"+c.suffix, true, false, false, false, c.args)
		equal(t, fmt.Sprint("406 ", c.args), codeOf(err), c.args)
	}
}
