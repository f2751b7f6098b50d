package sqs

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// The limits of SQS.
const (
	sqsBatchMax      = 10
	sqsAttributesMax = 10
	sqsDelayMax      = 15 * 60
	sqsWaitMax       = 20
	entryIDBytesMax  = 80
	// selectorsMax bounds the attribute names of a ReceiveMessage, each of which is compared with each attribute.
	selectorsMax = 100
)

type attributeValue struct {
	DataType         string
	StringValue      text     `json:",omitzero"`
	BinaryValue      []byte   `json:",omitzero"`
	StringListValues []string `json:",omitempty"`
	BinaryListValues [][]byte `json:",omitempty"`
}

// sendEntry is the parameters of one message.
type sendEntry struct {
	entryID
	MessageBody             text
	DelaySeconds            *int64
	MessageAttributes       map[string]attributeValue
	MessageSystemAttributes map[string]attributeValue
	DedupID                 string `json:"MessageDeduplicationId"`
	Group                   string `json:"MessageGroupId"`
}

func (e *sendEntry) message(q *bus.Info) message {
	m := message{body: e.MessageBody, group: e.Group, dedupID: e.DedupID}
	var delayErr, userErr, systemErr error
	m.delay, delayErr = seconds("DelaySeconds", e.DelaySeconds, sqsDelayMax)
	m.attributes, userErr = parseAttributes(e.MessageAttributes)
	m.system, systemErr = parseAttributes(e.MessageSystemAttributes)
	m.err = cmp.Or(delayErr, userErr, systemErr)
	isUnknown := func(a attribute) bool { return a.name != traceHeader || a.dataType != typeString }
	switch {
	case m.err != nil:
	case slices.ContainsFunc(m.system, isUnknown):
		m.err = codeInvalid.errorf("the only message system attribute is %s, of the type String", traceHeader)
	case len(m.system) > 0 && len(m.system[0].value) > systemBytesMax:
		m.err = codeInvalid.errorf("%s exceeds %d bytes", traceHeader, systemBytesMax)
	case !q.FIFO && m.dedupID != "":
		m.err = codeInvalid.errorf("MessageDeduplicationId is only for FIFO queues")
	}
	return m
}

func parseAttributes(values map[string]attributeValue) (list []attribute, _ error) {
	if len(values) == 0 {
		return nil, nil
	}
	if len(values) > sqsAttributesMax {
		return nil, codeInvalid.errorf("the message has %d attributes; the limit is %d", len(values), sqsAttributesMax)
	}
	isForbidden := func(r rune) bool { return !unicode.In(r, unicode.L, unicode.Nd) && !strings.ContainsRune("_-.", r) }
	for _, name := range slices.Sorted(maps.Keys(values)) {
		v := values[name]
		a := attribute{name, v.DataType, v.StringValue}
		if a.isBinary() {
			a.value = v.BinaryValue
		}
		lower := strings.ToLower(name)
		switch {
		case strings.ContainsFunc(name, isForbidden) || len(name) > nameBytesMax || strings.Contains("."+name+".", "..") ||
			strings.HasPrefix(lower, "aws.") || strings.HasPrefix(lower, "amazon."):
			return nil, codeInvalid.errorf("message attribute name %.300q: use up to %d letters, digits, _, - and single "+
				"inner periods, without the prefixes AWS. and Amazon.", name, nameBytesMax)
		case len(v.StringListValues)+len(v.BinaryListValues) > 0:
			return nil, codeUnsupported.errorf("message attribute %q: list values are not supported", name)
		case len(a.value) == 0 || len(v.StringValue) > 0 && len(v.BinaryValue) > 0:
			return nil, codeInvalid.errorf("message attribute %q must have one value that is not empty: a BinaryValue "+
				"for the type Binary, and otherwise a StringValue", name)
		}
		list = append(list, a)
	}
	return list, nil
}

// attributesMD5 returns the digest that SDKs verify, or "" without attributes.
func attributesMD5(list []attribute) string {
	if len(list) == 0 {
		return ""
	}
	var b []byte
	for _, a := range list {
		transport := byte(1)
		if a.isBinary() {
			transport = 2
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(a.name))), a.name...)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(a.dataType))), a.dataType...)
		b = append(binary.BigEndian.AppendUint32(append(b, transport), uint32(len(a.value))), a.value...)
	}
	return md5Hex(b)
}

// sequenceNumber formats an offset with 20 digits, like SQS's sequence numbers, so that it also sorts as text.
func sequenceNumber(offset int64) string { return strconv.FormatUint(1e19+uint64(offset), 10) }

type sendResult struct {
	entryID
	MessageID                    string `json:"MessageId"`
	MD5OfMessageBody             string
	MD5OfMessageAttributes       string `json:",omitempty"`
	MD5OfMessageSystemAttributes string `json:",omitempty"`
	SequenceNumber               string `json:",omitempty"`
}

// sendEntries returns a result and an outcome for each entry.
func sendEntries(k *call, to *onQueue, entries []sendEntry) ([]sendResult, []bus.Sent, error) {
	q, err := k.cached(to)
	if err != nil {
		return nil, nil, err
	}
	messages, total := make([]message, len(entries)), 0
	for i := range entries {
		m := entries[i].message(&q)
		if q.FIFO && m.group != "" && m.dedupID == "" && q.Attributes[contentDedupKey] == "" {
			return nil, nil, codeInvalid.errorf(
				"the queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided")
		}
		if trace := k.Header.Get("X-Amzn-Trace-Id"); len(m.system) == 0 && trace != "" && len(trace) <= systemBytesMax {
			m.system = []attribute{{traceHeader, typeString, []byte(strings.ToValidUTF8(trace, "?"))}}
		}
		messages[i] = m
		total += m.size()
	}
	if len(entries) > 1 && total > messageBytesMax {
		return nil, nil, codeBatchBytes.errorf("the messages have %d bytes together; the limit is %d", total, messageBytesMax)
	}
	outcomes, err := k.send(&q, messages)
	results := make([]sendResult, len(outcomes))
	for i, sent := range outcomes {
		m := &messages[i]
		results[i] = sendResult{
			entryID: entries[i].entryID, MessageID: uuidText(sent.ID), MD5OfMessageBody: md5Hex(m.body),
			MD5OfMessageAttributes: attributesMD5(m.attributes),
		}
		if len(entries[i].MessageSystemAttributes) > 0 {
			results[i].MD5OfMessageSystemAttributes = attributesMD5(m.system)
		}
		if q.FIFO {
			results[i].SequenceNumber = sequenceNumber(sent.Offset)
		}
	}
	return results, outcomes, err
}

func (k *call) cached(on *onQueue) (bus.Info, error) {
	name, err := on.queue()
	if err != nil {
		return bus.Info{}, err
	}
	return k.queues.Cached(k.sc, name)
}

type sendRequest struct {
	onQueue
	sendEntry
}

func sendMessage(k *call, in *sendRequest) (*sendResult, error) {
	results, outcomes, err := sendEntries(k, &in.onQueue, []sendEntry{in.sendEntry})
	if err != nil {
		return nil, err
	}
	return &results[0], outcomes[0].Err
}

// entryID names an entry of a batch, and its result.
type entryID struct {
	ID string `json:"Id,omitempty"`
}

func (e entryID) id() string { return e.ID }

type batchRequest[Entry interface{ id() string }] struct {
	onQueue
	Entries []Entry
}

func (b *batchRequest[Entry]) check() error {
	if len(b.Entries) == 0 {
		return codeBatchEmpty.errorf("the batch has no entries")
	}
	if len(b.Entries) > sqsBatchMax {
		return codeBatchEntries.errorf("the batch has %d entries; the limit is %d", len(b.Entries), sqsBatchMax)
	}
	for i, e := range b.Entries {
		if !isName(e.id(), "-_", entryIDBytesMax) {
			return codeBatchID.errorf("entry id %.100q: use 1 to %d letters, digits, - and _", e.id(), entryIDBytesMax)
		}
		if slices.ContainsFunc(b.Entries[:i], func(earlier Entry) bool { return earlier.id() == e.id() }) {
			return codeBatchIDTwice.errorf("entry id %s is repeated", e.id())
		}
	}
	return nil
}

type failedEntry struct {
	entryID
	SenderFault   bool
	Code, Message string
}

type batchResult[Result sendResult | entryID] struct {
	Successful []Result
	Failed     []failedEntry

	serverFaults int
	lastFault    error
}

func newBatchResult[Result sendResult | entryID](entries int) *batchResult[Result] {
	return &batchResult[Result]{Successful: make([]Result, 0, entries), Failed: []failedEntry{}}
}

func (b *batchResult[Result]) add(id entryID, result Result, err error) {
	if err == nil {
		b.Successful = append(b.Successful, result)
		return
	}
	r := refusalOf(err)
	b.Failed = append(b.Failed, failedEntry{id, r.isSendersFault(), r.sqs, r.message})
	if !r.isSendersFault() {
		b.serverFaults++
		b.lastFault = err
	}
}

// err fails the whole request if the broker has failed every entry, because SDKs retry a request but not an entry.
func (b *batchResult[Result]) err() error {
	if b.serverFaults < len(b.Successful)+len(b.Failed) {
		return nil
	}
	return b.lastFault
}

func sendMessageBatch(k *call, in *batchRequest[sendEntry]) (*batchResult[sendResult], error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	results, outcomes, err := sendEntries(k, &in.onQueue, in.Entries)
	out := newBatchResult[sendResult](len(results))
	for i, result := range results {
		out.add(result.entryID, result, outcomes[i].Err)
	}
	return out, cmp.Or(err, out.err())
}

type receiveRequest struct {
	onQueue
	AttributeNames, MessageSystemAttributeNames, MessageAttributeNames []string
	MaxNumberOfMessages, VisibilityTimeout, WaitTimeSeconds            *int64
	AttemptID                                                          string `json:"ReceiveRequestAttemptId"`
}

func (in *receiveRequest) want() (want bus.Receive, _ error) {
	limit := *cmp.Or(in.MaxNumberOfMessages, new(int64(1)))
	switch {
	case limit < 1 || limit > sqsBatchMax:
		return want, codeInvalid.errorf("MaxNumberOfMessages is %d; it must be from 1 to %d", limit, sqsBatchMax)
	case !isToken(in.AttemptID):
		return want, codeInvalid.errorf("ReceiveRequestAttemptId can have up to %d ASCII letters, digits and "+
			"punctuation marks", tokenBytesMax)
	case len(in.MessageAttributeNames) > selectorsMax:
		return want, codeInvalid.errorf("MessageAttributeNames can have up to %d names", selectorsMax)
	}
	lease, leaseErr := seconds("VisibilityTimeout", in.VisibilityTimeout, visibilityMax)
	wait, waitErr := seconds("WaitTimeSeconds", in.WaitTimeSeconds, sqsWaitMax)
	return bus.Receive{Max: int(limit), Lease: lease, Wait: wait}, cmp.Or(leaseErr, waitErr)
}

type receivedMessage struct {
	MessageID                string `json:"MessageId"`
	ReceiptHandle, MD5OfBody string
	Body                     text
	Attributes               map[string]string         `json:",omitempty"`
	MD5OfMessageAttributes   string                    `json:",omitempty"`
	MessageAttributes        map[string]attributeValue `json:",omitempty"`
}

type receiveResult struct {
	Messages []receivedMessage `json:",omitempty"`
}

func receiveMessage(k *call, in *receiveRequest) (out receiveResult, _ error) {
	q, err := k.cached(&in.onQueue)
	if err != nil {
		return out, err
	}
	want, err := in.want()
	if err != nil {
		return out, err
	}
	deliveries, err := k.receiveAttempt(&q, want, in.AttemptID)
	system := slices.Concat(in.AttributeNames, in.MessageSystemAttributeNames)
	out.Messages = make([]receivedMessage, len(deliveries))
	for i := range deliveries {
		d := &deliveries[i]
		m := messageOf(d)
		r := &out.Messages[i]
		r.MessageID, r.ReceiptHandle = uuidText(d.ID), handleOf(d.Receipt)
		r.Body, r.MD5OfBody = m.body, md5Hex(m.body)
		r.setAttributes(m.attributes, in.MessageAttributeNames)
		if len(system) > 0 {
			r.Attributes = k.systemAttributes(&q, d, &m, system)
		}
	}
	return out, err
}

// setAttributes adds the attributes that selectors name. It always adds encodingAttribute, which marks a body in
// base64.
func (r *receivedMessage) setAttributes(all []attribute, selectors []string) {
	selected := slices.DeleteFunc(all, func(a attribute) bool {
		return a.name != encodingAttribute && !slices.ContainsFunc(selectors, func(selector string) bool {
			prefix, wild := strings.CutSuffix(selector, ".*")
			return selector == "All" || selector == "*" || selector == a.name || wild && strings.HasPrefix(a.name, prefix)
		})
	})
	if len(selected) == 0 {
		return
	}
	r.MD5OfMessageAttributes, r.MessageAttributes = attributesMD5(selected), map[string]attributeValue{}
	for _, a := range selected {
		value := append([]byte{}, a.value...) // not nil, which would leave the field out
		if a.isBinary() {
			r.MessageAttributes[a.name] = attributeValue{DataType: a.dataType, BinaryValue: value}
		} else {
			r.MessageAttributes[a.name] = attributeValue{DataType: a.dataType, StringValue: value}
		}
	}
}

func (k *call) systemAttributes(q *bus.Info, d *bus.Delivery, m *message, names []string) map[string]string {
	values, all := map[string]string{}, slices.Contains(names, "All")
	set := func(name, value string) {
		if value != "" && (all || slices.Contains(names, name)) {
			values[name] = value
		}
	}
	set("SenderId", account)
	set("SentTimestamp", decimal(d.SentAt))
	set("ApproximateReceiveCount", decimal(int64(d.EarlierCount)+int64(d.Count)))
	set("ApproximateFirstReceiveTimestamp", decimal(d.FirstReceivedAt))
	set("MessageGroupId", m.group)
	set("MessageDeduplicationId", m.dedupID)
	if q.FIFO {
		set("SequenceNumber", sequenceNumber(d.Offset))
	}
	if d.Source != "" {
		set("DeadLetterQueueSourceArn", k.arn(d.Source))
	}
	if len(m.system) > 0 && m.system[0].name == traceHeader {
		set(traceHeader, string(m.system[0].value))
	}
	return values
}

// settleEntry is the parameters of a deletion, or of a change of visibility.
type settleEntry struct {
	entryID
	ReceiptHandle     string
	VisibilityTimeout *int64
}

func (e *settleEntry) deletion() settlement {
	if e.ReceiptHandle == "" {
		return settlement{err: missing("ReceiptHandle")}
	}
	return settlement{handle: e.ReceiptHandle}
}

func (e *settleEntry) change() settlement {
	s := e.deletion()
	if e.VisibilityTimeout == nil {
		s.err = missing("VisibilityTimeout")
	}
	if s.err == nil {
		s.hide, s.err = seconds("VisibilityTimeout", e.VisibilityTimeout, visibilityMax)
	}
	return s
}

type settleRequest struct {
	onQueue
	settleEntry
}

func (in *settleRequest) apply(k *call, s settlement) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	return none{}, k.settleOne(name, s)
}

func deleteMessage(k *call, in *settleRequest) (none, error) { return in.apply(k, in.deletion()) }

func changeVisibility(k *call, in *settleRequest) (none, error) { return in.apply(k, in.change()) }

func deleteMessageBatch(k *call, in *batchRequest[settleEntry]) (*batchResult[entryID], error) {
	return settleBatch(k, in, (*settleEntry).deletion)
}

func changeVisibilityBatch(k *call, in *batchRequest[settleEntry]) (*batchResult[entryID], error) {
	return settleBatch(k, in, (*settleEntry).change)
}

func settleBatch(
	k *call, in *batchRequest[settleEntry], parse func(*settleEntry) settlement,
) (*batchResult[entryID], error) {
	name, err := in.queue()
	if err = cmp.Or(err, in.check()); err != nil {
		return nil, err
	}
	list := make([]settlement, len(in.Entries))
	for i := range list {
		list[i] = parse(&in.Entries[i])
	}
	if err := k.settle(name, list); err != nil {
		return nil, err
	}
	out := newBatchResult[entryID](len(list))
	for i, e := range in.Entries {
		out.add(e.entryID, e.entryID, list[i].err)
	}
	return out, out.err()
}
