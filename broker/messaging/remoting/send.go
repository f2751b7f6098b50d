package remoting

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

const (
	batchMax = queueing.SendMax
	// messageBytes is the memory of a decoded message. Its properties take up to propertyGrowth times their size.
	messageBytes, propertyGrowth = 512, 24
)

// decodedBytes returns the memory of a decoded message, without its body.
func decodedBytes(p wire.Properties) int { return messageBytes + propertyGrowth*len(p) }

// sendFields are the names of a send's fields. All but the oldest form of the request name them a, b, c and so on, in
// this order.
var sendFields = []string{
	"producerGroup", "topic", "defaultTopic", "defaultTopicQueueNums", "queueId", "sysFlag", "bornTimestamp", "flag",
	"properties", "reconsumeTimes", "unitMode", "maxReconsumeTimes", "batch",
}

// delayLevels are RocketMQ's, in seconds.
var delayLevels = [...]time.Duration{
	0, 1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200,
}

func levelDelay(level int64) time.Duration {
	return delayLevels[min(max(level, 0), int64(len(delayLevels)-1))] * time.Second
}

// mayDelay is a quick test that is true for all properties in which delayOf can find a delay.
func mayDelay(p wire.Properties) bool {
	return strings.Contains(string(p), "DELAY") || strings.Contains(string(p), "TIMER_")
}

// delayOf returns the delay that a message's properties ask for. now is in Unix milliseconds. If several properties ask
// for a delay, the first in the list below applies.
func delayOf(p wire.Properties, now int64) (time.Duration, error) {
	if !mayDelay(p) {
		return 0, nil
	}
	for _, name := range []string{"DELAY", "TIMER_DELAY_SEC", "TIMER_DELAY_MS", "TIMER_DELIVER_MS"} {
		text := p.Get(name)
		if text == "" || text == "0" {
			continue
		}
		ms, err := strconv.ParseInt(text, 10, 48)
		noLevel := name == "DELAY" && err == nil && ms < 0
		hasRun := name != "DELAY" && p.Get("TIMER_OUT_MS") != "" // RocketMQ has already delayed and delivered this message
		if noLevel || hasRun {
			continue
		}
		switch name {
		case "DELAY":
			ms = levelDelay(ms).Milliseconds()
		case "TIMER_DELAY_SEC":
			ms *= 1000
		case "TIMER_DELIVER_MS":
			ms -= now
		}
		if err != nil || ms > queuedef.DelayMax.Milliseconds() {
			return 0, refuse(wire.MessageIllegal,
				"the property %s is %.40q; expected an integer, at most 7 days ahead", name, text)
		}
		return time.Duration(max(ms, 0)) * time.Millisecond, nil
	}
	return 0, nil
}

// prepareSend names the fields in full. It must follow the check of the signature, which depends on their names.
func (k *call) prepareSend() error {
	k.request.Fields.Expand(sendFields)
	return nil
}

func (k *call) isBatch() bool {
	return k.request.Code == wire.SendBatchMessage || isTrue(k.request.Fields.Get("batch"))
}

// isImmediateSend reports whether send can hand the message to the forwarder without waiting for memory, metadata, a
// quota or another write. If the topic is deleted or the quota runs out just after this check, that one send holds up
// the connection's reading while it waits.
func (k *call) isImmediateSend() bool {
	topic := k.request.Fields.Get("topic")
	properties := wire.Properties(k.request.Fields.Get("properties"))
	switch {
	case k.isBatch(), wire.CodecOf(k.optional("sysFlag", 0)) != wire.Uncompressed, decodedBytes(properties) > smallBytes:
		return false
	case strings.HasPrefix(topic, retryPrefix), mayDelay(properties), strings.Contains(string(properties), propertyHalf):
		return false
	case k.client.Overdrawn(quota.Produce) > 0, k.client.Overdrawn(quota.Request) > 0:
		return false
	}
	t := k.live(topic)
	return t != nil && !queuedef.DeclaredOf(t).FIFO && k.optional("queueId", -1) < int64(len(t.Partitions))
}

func (k *call) send() error {
	topic := k.request.Fields.Get("topic")
	t, err := k.topic(topic, acl.Write)
	if err != nil {
		return err
	}
	if err := k.awaitQuota(quota.Produce); err != nil {
		return err
	}
	if k.request.Flags&wire.IsOneWay == 0 {
		k.c.nc.Flow.Published()
		k.published = true
	}
	messages, err := k.sentMessages()
	if err != nil {
		return err
	}
	id := k.optional("queueId", -1)
	if priority, counts := priorityOf(&messages[0]); counts && len(messages) == 1 {
		id = min(priority, int64(len(t.Partitions)-1))
	}
	to, err := k.partition(t, max(id, 0))
	if err := cmp.Or(err, k.badField); err != nil {
		return err
	}
	if id >= 0 { // otherwise the broker chooses
		for i := range messages {
			messages[i].Partition = &to.Index
		}
	}
	if group, isRetry := strings.CutPrefix(topic, retryPrefix); isRetry {
		return k.sendRetry(group, messages)
	}
	half := isTrue(header(messages[0].Headers, propertyHalf))
	if err := checkSendFlags(k.optional("sysFlag", 0), half); err != nil {
		return err
	}
	if half {
		return k.prepare(topic, to.Index, messages[0])
	}
	return k.startStoring(topic, t, messages)
}

// startStoring begins to append the messages as store does, and finishes the call from a callback instead of waiting. A
// send without a task needs a fraction of the memory, so a producer can have more sends in flight during a write.
func (k *call) startStoring(topic string, t *replica.Topic, messages []bus.Message) error {
	bytes := 0
	for i := range messages {
		bytes += messageBytes + messageBody.growth*len(messages[i].Body)
	}
	done := func(results []bus.Sent, err error) { k.finish(k.respondToSend(topic, t, results, err)) }
	if k.s.Bus.Authorized(k.client).StartSend(k.sc, weirName(topic), messages, done) {
		k.detach(int64(bytes))
	}
	return errFinishesItself
}

// sentMessages decodes the one message or the batch of a send.
func (k *call) sentMessages() ([]bus.Message, error) {
	fields := k.request.Fields
	body, err := k.decompress(wire.CodecOf(k.optional("sysFlag", 0)), k.request.Body)
	if err != nil {
		return nil, err
	}
	sent := []wire.Message{
		{Flag: int32(k.optional("flag", 0)), Body: body, Properties: wire.Properties(fields.Get("properties"))},
	}
	batched := k.isBatch()
	if batched {
		sent, err = wire.DecodeBatch(body, batchMax)
	}
	if err != nil {
		return nil, refuse(wire.MessageIllegal, "%s", err)
	}
	bytes := 0
	for _, m := range sent {
		bytes += decodedBytes(m.Properties)
	}
	if err := k.hold(bytes, waitMax); err != nil {
		return nil, err
	}
	messages := make([]bus.Message, len(sent))
	for i, m := range sent {
		messages[i], err = k.outgoing(m)
		if err != nil {
			return nil, err
		}
		if batched && (messages[i].Delay != nil || isTrue(m.Properties.Get(propertyHalf))) {
			return nil, refuse(wire.MessageIllegal, "the messages of a batch cannot be delayed or transactional")
		}
	}
	return messages, nil
}

func (k *call) outgoing(m wire.Message) (bus.Message, error) {
	out, err := recordOf(m)
	if err != nil {
		return out, err
	}
	if err := checkProperties(m.Properties); err != nil {
		return out, err
	}
	now := k.c.h.Wall().UnixMilli()
	addHeader(&out, headerBorn, decimal(k.optional("bornTimestamp", now)))
	addHeader(&out, headerHost, k.client.Host)
	if retries := k.optional("reconsumeTimes", 0); retries > 0 {
		addHeader(&out, headerRetries, decimal(min(retries, math.MaxInt32)))
	}
	delay, err := delayOf(m.Properties, now)
	if delay > 0 {
		out.Delay = &delay
		addHeader(&out, headerDue, decimal(now+delay.Milliseconds()))
	}
	return out, err
}

// decompress returns the decompressed body, and holds request memory for it. If it must wait for that memory, it drops
// the result first and decompresses again afterwards, so that a waiting call keeps no uncounted memory.
func (k *call) decompress(codec wire.Codec, body []byte) ([]byte, error) {
	if codec == wire.Uncompressed {
		return body, nil
	}
	plain, err := k.decompressInTurn(codec, body)
	bytes := messageBody.growth * len(plain)
	if err != nil || k.hold(bytes, 0) == nil {
		return plain, err
	}
	if err := k.hold(bytes, waitMax); err != nil {
		return nil, err
	}
	return k.decompressInTurn(codec, body)
}

func (k *call) decompressInTurn(codec wire.Codec, body []byte) ([]byte, error) {
	if k.s.decompressions.Acquire(k.sc, 1) != nil {
		return nil, errBusy
	}
	defer k.s.decompressions.Release(1)
	plain, err := codec.Decompress(body, bus.TopicBodyMax)
	if err != nil {
		return nil, refuse(wire.MessageIllegal, "cannot decompress the body: %s", err)
	}
	return plain, nil
}

// store appends messages to a topic that the client may write, and responds with their positions.
func (k *call) store(topic string, messages ...bus.Message) error {
	t, err := k.find(topic)
	if err != nil {
		return err
	}
	results, err := k.s.Bus.Authorized(k.client).Send(k.sc, weirName(topic), messages)
	return k.respondToSend(topic, t, results, err)
}

// respondToSend fills in the response from the results of bus.Client.Send. It fails if any message was not stored.
func (k *call) respondToSend(topic string, t *replica.Topic, results []bus.Sent, err error) error {
	var ids []string
	for _, sent := range results {
		if sent.Err != nil {
			err = cmp.Or(err, sent.Err)
			continue
		}
		at := position{partition: sent.Partition, offset: max(sent.Offset, 0)} // a delayed message has none yet
		positions := k.s.numberingOf(topic, forward.Partition{Topic: t.ID, Index: at.partition})
		ids = append(ids, wire.MessageID(k.c.storeHost, positions.of(at.offset)))
		k.c.nc.Counters.MessagesIn.Add(1)
	}
	k.s.sent.add(k.c.h.Now(), int64(len(ids)))
	if err != nil && len(ids) > 0 {
		return refuse(codeOf(err), "only %d of the batch's %d messages were stored: %s", len(ids), len(results), err)
	}
	if err != nil {
		return err
	}
	k.response.Fields = wire.Fields{
		{Name: "msgId", Value: strings.Join(ids, ",")},
		{Name: "queueId", Value: decimal(results[0].Partition)},
		{Name: "queueOffset", Value: decimal(max(results[0].Offset, 0))},
	}
	return nil
}
