package remoting

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/host"
)

const (
	propertyHalf, propertyProducers = "TRAN_MSG", "PGROUP"
	propertyCheckAfter              = "CHECK_IMMUNITY_TIME_IN_SECONDS"

	outcomeUnknown, outcomeCommit, outcomeRollback = 0, 8, 12

	// innerProducer is the group with which every client sends retries. It has no transactions.
	innerProducer = "CLIENT_INNER_PRODUCER"
)

// prepare stores a half message, which consumers get only after a commit.
func (k *call) prepare(topic string, partition int32, m bus.Message) error {
	checkAfter, err := strconv.ParseInt(cmp.Or(header(m.Headers, propertyCheckAfter), "0"), 10, 32)
	if err != nil {
		return refuse(wire.MessageIllegal, "the property %s must be an integer of 32 bits", propertyCheckAfter)
	}
	if header(m.Headers, headerID) == "" {
		addHeader(&m, headerID, fmt.Sprintf("%X", k.s.Member.NewID()))
	}
	half := &bus.Half{
		Topic: weirName(topic), Partition: partition, Key: m.Key, Body: m.Body,
		Group:      cmp.Or(header(m.Headers, propertyProducers), k.request.Fields.Get("producerGroup")),
		ID:         header(m.Headers, headerID),
		CheckAfter: time.Duration(max(checkAfter, 0)) * time.Second,
	}
	half.Headers = slices.DeleteFunc(m.Headers, func(h batch.Header) bool { return h.Key == propertyHalf })
	if m.Delay != nil {
		return refuse(wire.MessageIllegal, "a transactional message cannot be delayed")
	}
	if err := k.listen(half.Group); err != nil { // the client's first heartbeat may come after the first check
		return err
	}
	at, err := bus.Transactions(k.s.Bus.For(k.client)).Prepare(k.sc, half)
	if err != nil {
		return err
	}
	k.c.nc.Counters.MessagesIn.Add(1)
	k.response.Fields = wire.Fields{
		{Name: "msgId", Value: wire.MessageID(k.c.storeHost, at)},
		{Name: "queueId", Value: decimal(partition)},
		{Name: "queueOffset", Value: "0"},
		{Name: "transactionId", Value: half.ID},
	}
	return nil
}

func (k *call) endTransaction() error {
	at, outcome := k.number("commitLogOffset"), k.number("commitOrRollback")
	switch {
	case k.badField != nil, outcome == outcomeUnknown:
		return k.badField
	case outcome != outcomeCommit && outcome != outcomeRollback:
		return refuse(wire.InvalidParameter, "the field commitOrRollback is %d; expected 0, 8 or 12", outcome)
	}
	id := cmp.Or(k.request.Fields.Get("transactionId"), k.request.Fields.Get("msgId"))
	return bus.Transactions(k.s.Bus.For(k.client)).End(k.sc, at, id, outcome == outcomeCommit)
}

// listen offers the connection for the checks of a producer group. In a check, the broker asks a producer for the
// outcome of a transaction that is still open.
func (k *call) listen(group string) error {
	if err := checkName("producer group", group, groupBytesMax); err != nil {
		return err
	}
	c, encoding := k.c, k.request.Encoding
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers[group] != nil || group == innerProducer {
		return nil
	}
	if !c.state.grow(entryBytes) {
		return errBusy
	}
	c.offerForChecks(group, encoding)
	return nil
}

// offerForChecks registers the connection for a producer group's checks, as its current client. c.mu is held.
func (c *conn) offerForChecks(group string, encoding wire.Encoding) {
	transactions := bus.Transactions(c.s.Bus.For(c.nc.Client()))
	c.producers[group] = transactions.Listen(group, func(_ *host.Scope, m *bus.Check) bool {
		return c.sendCheck(encoding, m)
	})
}

func (c *conn) stopListening(group string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stop := c.producers[group]; stop != nil {
		stop()
		delete(c.producers, group)
		c.state.grow(-entryBytes)
	}
}

// sendCheck asks the client for the outcome of a transaction, unless it is leaving or does not read.
func (c *conn) sendCheck(encoding wire.Encoding, check *bus.Check) bool {
	c.mu.Lock()
	backedUp := c.out.bytes >= outputBytesMax
	c.mu.Unlock()
	if backedUp || c.polls.Err() != nil {
		return false
	}
	count := batch.Header{Key: "TRANSACTION_CHECK_TIMES", Value: []byte(decimal(check.Count))}
	r := &batch.Record{Key: check.Key, Value: check.Body, Timestamp: check.SentAt}
	r.Headers = append(slices.Clip(check.Headers), count)
	m := c.messageOf(clientName(check.Topic), forward.Partition{Index: max(check.Partition, 0)}, r)
	m.Position = check.Position
	c.send(&wire.Frame{
		Encoding: encoding, Code: wire.CheckTransactionState, Flags: wire.IsOneWay, Body: m.Append(nil),
		Fields: wire.Fields{
			{Name: "topic", Value: m.Topic},
			{Name: "commitLogOffset", Value: decimal(m.Position)},
			{Name: "tranStateTableOffset", Value: "0"},
			{Name: "msgId", Value: check.ID},
			{Name: "transactionId", Value: check.ID},
			{Name: "offsetMsgId", Value: wire.MessageID(c.storeHost, m.Position)},
			{Name: "bname", Value: brokerName},
		},
	})
	return true
}
