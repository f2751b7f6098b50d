package interop

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/sim/check"
)

const (
	queueURL     = "http://weir/000000000000/"
	traceHeader  = "AWSTraceHeader"
	sqsTrace     = "sqs.trace"
	encodingFlag = "weir.encoding"
	// sqsLease is in seconds.
	sqsLease = 2
)

// attribute is a message attribute of SQS, or a property of MNS.
type attribute struct {
	DataType    string
	StringValue string `json:",omitempty"`
	BinaryValue []byte `json:",omitempty"`
}

type attributes map[string]attribute

// md5 returns the digest that SDKs verify.
func (all attributes) md5() string {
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
func attributesOf(m *message) attributes {
	all := attributes{}
	for _, name := range m.headerNames() {
		switch value := m.headers[name]; {
		case !utf8.ValidString(value):
			all[name] = attribute{DataType: "Binary", BinaryValue: []byte(value)}
		case name == "amount":
			all[name] = attribute{DataType: "Number", StringValue: value}
			m.set(attributeType+name, "Number")
		default:
			all[name] = attribute{DataType: "String", StringValue: value}
		}
	}
	return all
}

// contentOfMessage undoes the encoding of a body that is not text.
func contentOfMessage(reader protocol, body, group string, all attributes) content {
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

// sqsRequest has the fields of the actions on messages, and of the entries of their batches.
type sqsRequest struct {
	QueueURL                                           string       `json:"QueueUrl,omitempty"`
	Entries                                            []sqsRequest `json:",omitempty"`
	ID                                                 string       `json:"Id,omitempty"`
	Group                                              string       `json:"MessageGroupId,omitempty"`
	MessageBody, ReceiptHandle                         string       `json:",omitempty"`
	MessageAttributes, MessageSystemAttributes         attributes   `json:",omitempty"`
	MessageAttributeNames, MessageSystemAttributeNames []string     `json:",omitempty"`
	MaxNumberOfMessages, WaitTimeSeconds               int          `json:",omitempty"`
	VisibilityTimeout                                  *int         `json:",omitempty"`
}

// sqsResponse has the fields of their responses, and of the entries and messages in those.
type sqsResponse struct {
	Messages, Successful, Failed                        []sqsResponse
	ID                                                  int `json:"Id,string"`
	Body, ReceiptHandle                                 string
	MD5OfBody, MD5OfMessageBody, MD5OfMessageAttributes string
	Attributes                                          map[string]string
	MessageAttributes                                   attributes
	SenderFault                                         bool
}

func (c *Client) callSQS(action string, req *sqsRequest) (resp sqsResponse, _ check.Outcome) {
	req.QueueURL = queueURL + c.as.topic
	body, _ := json.Marshal(req) // strings and numbers cannot fail
	body, reply := c.as.sqs.SQS(action, body, time.Duration(req.WaitTimeSeconds)*time.Second)
	if !c.expect(action, reply) {
		return resp, reply.Outcome
	}
	if err := json.Unmarshal(body, &resp); err != nil {
		c.w.Fail("%s: %w: %s", action, err, body)
	}
	return resp, check.OK
}

// createQueue creates the shared topic as a queue, with the longest retention.
func (c *Client) createQueue() bool {
	const request = `{"QueueName":"` + sharedName + `","Attributes":{"MessageRetentionPeriod":"1209600"}}`
	_, reply := c.as.sqs.SQS("CreateQueue", []byte(request), 0)
	return c.expect("CreateQueue", reply)
}

func (c *Client) writeSQS(messages []*message) {
	var entries []sqsRequest
	for i, m := range messages {
		e := sqsRequest{ID: fmt.Sprint(i), MessageBody: m.body, Group: m.key, MessageAttributes: attributesOf(m)}
		c.drawProperties(m, sqsTrace)
		if trace := m.properties[sqsTrace]; trace != "" {
			e.MessageSystemAttributes = attributes{traceHeader: {DataType: "String", StringValue: trace}}
		}
		entries = append(entries, e)
	}
	action, req := "SendMessageBatch", &sqsRequest{Entries: entries}
	if len(entries) == 1 {
		action, req = "SendMessage", &entries[0]
	}
	c.note(check.Unknown, messages...)
	resp, outcome := c.callSQS(action, req)
	if outcome != check.OK {
		c.note(outcome, messages...)
		return
	}
	if len(entries) == 1 {
		resp.Successful = []sqsResponse{resp}
	}
	for _, sent := range resp.Successful {
		e := &entries[sent.ID]
		if sent.MD5OfMessageBody != md5Hex(e.MessageBody) || sent.MD5OfMessageAttributes != e.MessageAttributes.md5() {
			c.w.Violated("%s of %s has the wrong digests: %+v", action, messages[sent.ID], sent)
		}
		c.note(check.OK, messages[sent.ID])
	}
	if slices.ContainsFunc(resp.Failed, func(r sqsResponse) bool { return r.SenderFault }) {
		c.w.Fail("%s refused a valid message: %+v", action, resp.Failed)
	}
}

// readSQS deletes the messages that it receives, or releases them for the other protocols.
func (c *Client) readSQS() {
	wait := c.wait(time.Duration(c.Rand.IntN(6)/5) * time.Second)
	resp, _ := c.callSQS("ReceiveMessage", &sqsRequest{
		MaxNumberOfMessages: 10, VisibilityTimeout: new(sqsLease), WaitTimeSeconds: int(wait.Seconds()),
		MessageAttributeNames: []string{pick(c.Rand, "All", ".*")}, MessageSystemAttributeNames: []string{"All"},
	})
	var entries []sqsRequest
	for i, m := range resp.Messages {
		got := contentOfMessage(sqs, m.Body, m.Attributes["MessageGroupId"], m.MessageAttributes)
		got.set(sqsTrace, m.Attributes[traceHeader])
		if m.MD5OfBody != md5Hex(m.Body) || m.MD5OfMessageAttributes != m.MessageAttributes.md5() {
			c.w.Violated("ReceiveMessage has the wrong digests: %+v", m)
		}
		c.received(queueConsumers, sqs, got)
		entries = append(entries, sqsRequest{ID: fmt.Sprint(i), ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: new(0)})
	}
	switch {
	case len(entries) == 0:
	case c.releases():
		c.callSQS("ChangeMessageVisibilityBatch", &sqsRequest{Entries: entries})
	default:
		c.callSQS("DeleteMessageBatch", &sqsRequest{Entries: entries})
	}
}
