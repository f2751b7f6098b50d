package interop

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

const (
	traceHeader  = "AWSTraceHeader"
	sqsTrace     = "sqs.trace"
	encodingFlag = "weir.encoding"
	// sqsLease is in seconds.
	sqsLease = 2
)

// md5OfAttributes returns the digest that SDKs verify.
func md5OfAttributes(all sqsconn.Attributes) string {
	if len(all) == 0 {
		return ""
	}
	var b []byte
	add := func(field string) { b = append(binary.BigEndian.AppendUint32(b, uint32(len(field))), field...) }
	for _, name := range slices.Sorted(maps.Keys(all)) {
		a := all[name]
		add(name)
		add(a.DataType)
		b = append(b, byte(1+min(1, len(a.BinaryValue))))
		add(a.StringValue + string(a.BinaryValue))
	}
	return md5Hex(string(b))
}

func md5Hex(data string) string { return fmt.Sprintf("%x", md5.Sum([]byte(data))) }

// attributesOf gives the headers of a message their types.
func attributesOf(m *message) sqsconn.Attributes {
	all := sqsconn.Attributes{}
	for _, name := range m.headerNames() {
		switch value := m.headers[name]; {
		case !utf8.ValidString(value):
			all[name] = sqsconn.Attribute{DataType: "Binary", BinaryValue: []byte(value)}
		case name == "amount":
			all[name] = sqsconn.Attribute{DataType: "Number", StringValue: value}
			m.set(attributeType+name, "Number")
		default:
			all[name] = sqsconn.Attribute{DataType: "String", StringValue: value}
		}
	}
	return all
}

// contentOfMessage undoes the encoding of a body that is not text.
func contentOfMessage(reader protocol, body, group string, all sqsconn.Attributes) content {
	got := newContent(body, group)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		a := all[name]
		if name == encodingFlag {
			decoded, _ := base64.StdEncoding.DecodeString(body) // a part of it matches no message
			got.body = string(decoded)
			got.set(string(reader)+encodedProperty, a.StringValue)
			continue
		}
		got.headers[name] = a.StringValue + string(a.BinaryValue)
		if a.DataType != "String" {
			got.set(attributeType+name, a.DataType)
		}
	}
	return got
}

func (c *Client) callSQS(action string, req sqsconn.Request) (sqsconn.Response, check.Outcome) {
	resp, reply := c.as.sqs.SQS(action, c.as.topic, req)
	c.expect(action, reply)
	return resp, reply.Outcome
}

// createQueue creates the shared topic as a queue, with the longest retention.
func (c *Client) createQueue() bool {
	attributes := map[string]string{"MessageRetentionPeriod": "1209600"}
	_, outcome := c.callSQS("CreateQueue", sqsconn.Request{QueueName: sharedName, Attributes: attributes})
	return outcome == check.OK
}

func (c *Client) writeSQS(messages []*message) {
	var entries []sqsconn.Request
	for i, m := range messages {
		e := sqsconn.Request{ID: fmt.Sprint(i), MessageBody: m.body, GroupID: m.key, MessageAttributes: attributesOf(m)}
		c.drawProperties(m, sqsTrace)
		if trace := m.properties[sqsTrace]; trace != "" {
			e.MessageSystemAttributes = sqsconn.Attributes{traceHeader: {DataType: "String", StringValue: trace}}
		}
		entries = append(entries, e)
	}
	action, req := "SendMessageBatch", sqsconn.Request{Entries: entries}
	if len(entries) == 1 {
		action, req = "SendMessage", entries[0]
	}
	c.note(check.Unknown, messages...)
	resp, outcome := c.callSQS(action, req)
	if outcome != check.OK {
		c.note(outcome, messages...)
		return
	}
	if len(entries) == 1 {
		resp.ID = entries[0].ID
		resp.Successful = []sqsconn.Result{resp.Result}
	}
	for _, sent := range resp.Successful {
		i := slices.IndexFunc(entries, func(e sqsconn.Request) bool { return e.ID == sent.ID })
		e := &entries[i]
		if sent.MD5OfMessageBody != md5Hex(e.MessageBody) ||
			sent.MD5OfMessageAttributes != md5OfAttributes(e.MessageAttributes) {
			c.w.Violated("%s of %s has the wrong digests: %+v", action, messages[i], sent)
		}
		c.note(check.OK, messages[i])
	}
	if slices.ContainsFunc(resp.Failed, func(r sqsconn.Result) bool { return r.SenderFault }) {
		c.w.Fail("%s refused a valid message: %+v", action, resp.Failed)
	}
}

// readSQS deletes the messages that it receives, or releases them for the other protocols.
func (c *Client) readSQS() {
	wait := c.wait(time.Duration(c.Rand.IntN(6)/5) * time.Second)
	resp, _ := c.callSQS("ReceiveMessage", sqsconn.Request{
		MaxNumberOfMessages: 10, VisibilityTimeout: new(sqsLease), WaitTimeSeconds: int(wait.Seconds()),
		MessageAttributeNames: []string{pick(c.Rand, "All", ".*")}, MessageSystemAttributeNames: []string{"All"},
	})
	var entries []sqsconn.Request
	for i, m := range resp.Messages {
		got := contentOfMessage(sqs, m.Body, m.Attributes["MessageGroupId"], m.MessageAttributes)
		got.set(sqsTrace, m.Attributes[traceHeader])
		if m.MD5OfBody != md5Hex(m.Body) || m.MD5OfMessageAttributes != md5OfAttributes(m.MessageAttributes) {
			c.w.Violated("ReceiveMessage has the wrong digests: %+v", m)
		}
		c.received(queueConsumers, sqs, got)
		entry := sqsconn.Request{ID: fmt.Sprint(i), ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: new(0)}
		entries = append(entries, entry)
	}
	switch {
	case len(entries) == 0:
	case c.releases():
		c.callSQS("ChangeMessageVisibilityBatch", sqsconn.Request{Entries: entries})
	default:
		c.callSQS("DeleteMessageBatch", sqsconn.Request{Entries: entries})
	}
}
