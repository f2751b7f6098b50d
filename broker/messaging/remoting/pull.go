package remoting

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/forward"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// The system flags of a pull.
const (
	pullCommits = 1 << iota
	pullWaits
	pullHasFilter
)

const (
	pollMax = 20 * time.Second
	// pullMax and pullBytesMax limit the messages and bytes of a response. The first message is sent even if it is larger.
	pullMax, pullBytesMax = 1000, 256 << 10
	// deliverableMax leaves room for a header in the largest frame that clients take.
	deliverableMax = wire.FrameBytesMax - 1<<10
)

// cursor is where the previous pull of a queue has ended. A pull takes 32 messages by default and a read returns whole
// batches, so without it the same batch would be read again and again.
//
// A pull takes the cursor from its queue under conn.mu and puts it back afterwards, so concurrent pulls never share
// one. It is only a cache: a pull at any other offset starts a new one.
type cursor struct {
	reader *forward.Reader
	offset int64
	rest   forward.Fetched // the records from offset on that were read but not delivered
	bytes  int             // the size of the whole read, which rest keeps in memory
}

// preparePull notes the offset that a pull carries. It is stored with the next commit, or when the consumer leaves.
func (k *call) preparePull() error {
	if k.optional("sysFlag", 0)&pullCommits != 0 {
		return k.prepareCommit()
	}
	return k.openQueue()
}

func (k *call) pull() error {
	if k.request.Fields.Get("queueOffset") == "" {
		return refuse(wire.InvalidParameter, "the field queueOffset is absent")
	}
	flags := k.optional("sysFlag", 0)
	offset := k.optional("queueOffset", 0)
	most := min(max(k.number("maxMsgNums"), 1), pullMax)
	bytesMax := min(k.optional("maxMsgBytes", pullBytesMax), pullBytesMax)
	until := k.c.h.Now()
	if flags&pullWaits != 0 {
		until = until.Add(time.Duration(min(k.number("suspendTimeoutMillis"), pollMax.Milliseconds())) * time.Millisecond)
	}
	if _, err := k.pullFilter(flags); err != nil {
		return err
	}
	if err := k.admitPull(); err != nil {
		return err
	}
	at := k.takeCursor(offset)
	code, err := k.advance(at, until)
	if err != nil {
		return err
	}
	if code == wire.Success {
		matches, err := k.pullFilter(flags) // a heartbeat may have changed it during the wait
		if err != nil {
			return err
		}
		if err := k.deliver(at, matches, most, int(bytesMax)); err != nil {
			return err
		}
	}
	if code == wire.Success && len(k.response.Body) == 0 {
		code = wire.PullRetryImmediately
	}
	k.response.Code, k.response.Fields = code, wire.Fields{
		{Name: "nextBeginOffset", Value: decimal(at.offset)},
		{Name: "minOffset", Value: decimal(at.rest.Start)},
		{Name: "maxOffset", Value: decimal(at.rest.End)},
		{Name: "suggestWhichBrokerId", Value: "0"},
	}
	if code != wire.PullOffsetMoved { // the pull after a move must count as reading anew
		k.keepCursor(at)
	}
	return nil
}

func (k *call) admitPull() error {
	if k.badField != nil {
		return k.badField
	}
	if err := k.refuseMix(); err != nil {
		return err
	}
	return k.checkGroupSettings()
}

// advance is fill, unless the client must go elsewhere or has exceeded its quota.
func (k *call) advance(at *cursor, until host.Time) (int16, error) {
	from := at.offset
	if from < 0 {
		return wire.PullOffsetMoved, k.moveToCommitted(at)
	}
	to, err := k.followReset(from)
	if err != nil {
		return 0, err
	}
	if to >= 0 {
		return wire.PullOffsetMoved, k.move(at, to)
	}
	if k.awaitQuota(quota.Fetch) != nil { // an error would reach the application of a pull consumer
		return wire.PullRetryImmediately, k.move(at, from)
	}
	code, err := k.fill(at, until)
	if err != nil || code != wire.Success {
		return code, err
	}
	to, err = k.followReset(from) // one may have come during the wait
	if err == nil && to >= 0 {
		return wire.PullOffsetMoved, k.move(at, to)
	}
	return wire.Success, err
}

// move empties the cursor, and puts it at an offset.
func (k *call) move(at *cursor, to int64) error {
	start, end, err := k.s.Forwarder.Offsets(k.sc, k.queue.partition)
	at.offset = to
	at.rest = forward.Fetched{Start: start, End: end}
	return err
}

// moveToCommitted serves a pull from a negative offset, which an orderly consumer of RocketMQ 4 sends after its query
// of the group's offset has failed. It commits the offset that it gets, so the log's start would repeat every message.
func (k *call) moveToCommitted(at *cursor) error {
	stored, err := k.storedProgress()
	if err != nil {
		return err
	}
	err = k.move(at, stored.Offset)
	at.offset = min(max(at.offset, at.rest.Start), at.rest.End)
	return err
}

// pullFilter returns the filter in the request, or else the one from the client's heartbeat. It never returns an older
// version than the request names, because that filter could skip messages for good.
func (k *call) pullFilter(flags int64) (filter, error) {
	c, fields := k.c, k.request.Fields
	if flags&pullHasFilter != 0 {
		return compileFilter(fields.Get("expressionType"), fields.Get("subscription"))
	}
	// A client changes the version just before its heartbeat, and pauses for 3 s after an error. So it is worth waiting a
	// second for the heartbeat.
	version, until := k.optional("subVersion", 0), c.h.Now().Add(time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch sub, known := k.queue.group.subscriptions[fields.Get("topic")]; {
		case known && sub.version >= version:
			return sub.matches, sub.err
		case c.subscribed.Wait(c.polls, until) == nil: // a heartbeat has arrived in time, so look again
		case known:
			return nil, refuse(wire.SubscriptionNotLatest, "the subscription has changed; waiting for the client's heartbeat")
		default:
			return nil, refuse(wire.SubscriptionNotExist, "the subscription is unknown; waiting for the client's heartbeat")
		}
	}
}

// takeCursor takes the queue's cursor if it stands at offset, and otherwise returns a new one.
func (k *call) takeCursor(offset int64) *cursor {
	k.c.mu.Lock()
	at := k.c.dropCursor(k.queue)
	k.queue.pulledTo = max(k.queue.pulledTo, offset) // a client that has reconnected may send earlier messages back
	k.c.mu.Unlock()
	if at != nil && at.offset == offset {
		return at
	}
	if offset >= 0 {
		k.s.retries.reread(k.queue.name(), offset)
	}
	return &cursor{reader: k.s.Forwarder.NewReader(), offset: offset}
}

// dropCursor removes and returns the queue's cursor, which may be nil, and gives back its memory. c.mu is held.
func (c *conn) dropCursor(q *groupQueue) (at *cursor) {
	at, q.cursor = q.cursor, nil
	if at != nil {
		c.state.grow(-at.bytes)
	}
	return at
}

// keepCursor leaves the cursor for the queue's next pull, unless the consumer has left the group. Its records only save
// reads, so they are kept only while half of the memory stays free.
func (k *call) keepCursor(at *cursor) {
	c := k.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropCursor(k.queue)
	k.queue.pulledTo = max(k.queue.pulledTo, at.offset)
	k.queue.position = at.offset
	if len(at.rest.Records) == 0 || !c.state.share.FitsLeaving(2, int64(at.bytes)) {
		at.rest.Records, at.bytes = nil, 0
	}
	if c.groups[k.queue.group.name] == k.queue.group && c.state.grow(at.bytes) {
		k.queue.cursor = at
	}
}

// fill reads until the cursor can advance, and then returns Success. Any other code is the response to the pull: no
// message has come in time, memory is short, or the offset is out of range.
func (k *call) fill(at *cursor, until host.Time) (int16, error) {
	k.outbound = k.c.nc.ResponseHold(k.client, k.c.receiver)
	// If memory is short, the client is told to pull again. It does so at once, whereas it would pause after an error.
	memory := forward.Admission{Hold: k.outbound, Until: until.Add(waitMax)}
	for len(at.rest.Records) == 0 {
		wait := until.Sub(k.c.h.Now())
		if at.offset > at.rest.End { // it may be out of range
			wait = 0
		}
		got, err := at.reader.ReadAdmitted(k.c.polls, memory, k.queue.partition, at.offset, pullBytesMax, wait)
		if k.c.polls.Err() != nil {
			return wire.PullNotFound, nil
		}
		if errors.Is(err, transfer.ErrNoRoom) {
			at.rest = got
			return wire.PullRetryImmediately, nil
		}
		if err != nil {
			return 0, err
		}
		at.rest, at.bytes = got, forward.SizeOf(got.Records)
		if at.offset < got.Start || at.offset > got.End {
			// PullOffsetMoved makes the client move for good, so the range must come from the current leader (rule 28). This
			// range includes open transactions.
			start, end, err := k.s.Forwarder.Offsets(k.c.polls, k.queue.partition)
			if err != nil || at.offset < start || at.offset > end {
				at.offset, at.rest = min(max(at.offset, start), end), forward.Fetched{Start: start, End: end}
				return wire.PullOffsetMoved, err
			}
			at.rest.End = end
		}
		if got.Next > at.offset {
			break
		}
		if k.c.h.Now() >= until {
			return wire.PullNotFound, nil
		}
	}
	if k.s.Forwarder.Admit(k.c.polls, memory, at.bytes) != nil { // the records may be left from the previous pull
		return wire.PullRetryImmediately, nil
	}
	return wire.Success, nil
}

// deliver moves the cursor past the messages of the response, and past what the filter rejects or the log lacks.
func (k *call) deliver(at *cursor, matches filter, most int64, bytesMax int) error {
	if err := k.recheckPull(); err != nil {
		return err
	}
	var body []byte
	var count int64
	topic := k.request.Fields.Get("topic")
	records := at.rest.Records
	positions := k.s.numberingOf(k.queue.clientTopic, k.queue.partition)
	expectedBytes := min(forward.SizeOf(records[:min(len(records), int(most))]), pullBytesMax)
	for ; len(records) > 0 && count < most; records = records[1:] {
		m := k.c.messageOf(topic, k.queue.partition, &records[0])
		if !matches(m.Properties) {
			continue
		}
		if header(records[0].Headers, headerGzip) != "" {
			if plain, err := k.decompress(wire.Gzip, m.Body); err == nil {
				m.Body = plain
			} else if codeOf(err) != wire.MessageIllegal { // a body that cannot be decompressed is delivered as it is
				return err
			}
		}
		if count > 0 && len(body)+len(m.Body) > bytesMax {
			break
		}
		if count == 0 && len(records) == len(at.rest.Records) { // a filter that has skipped some may leave few
			body = make([]byte, 0, expectedBytes)
		}
		m.Position = positions.of(m.Offset)
		body = m.Append(body)
		count++
		if len(body) > deliverableMax {
			return refuse(wire.InvalidParameter,
				"the record at offset %d of queue %d of %s exceeds the 16 MiB that clients take; "+
					"weir group reset moves past it", m.Offset, m.Queue, m.Topic)
		}
	}
	scanned := forward.SizeOf(at.rest.Records[:len(at.rest.Records)-len(records)])
	at.offset, at.rest.Records = at.rest.Next, records
	if len(records) > 0 {
		at.offset = records[0].Offset
	}
	k.response.Body = body
	k.client.Charge(quota.Fetch, float64(len(body)))
	k.client.Charge(quota.Request, access.ByteCost*float64(scanned))
	k.c.nc.Counters.MessagesOut.Add(count)
	now := k.c.h.Now()
	k.queue.pulled.add(now, count)
	k.s.pulled.add(now, count)
	return nil
}
