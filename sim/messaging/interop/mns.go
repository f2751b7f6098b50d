package interop

import (
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

const (
	mnsBaggage    = "mns.baggage"
	codeNoMessage = "MessageNotExist"
)

// mnsTypes has the names that SQS has for the types of MNS.
var mnsTypes = map[string]string{"STRING": "String", "NUMBER": "Number", "BINARY": "Binary"}

type mnsProperty struct{ Name, Value, Type string }

// mnsMessage is a message in a request or a response.
type mnsMessage struct {
	XMLName                       xml.Name `xml:"Message"`
	MessageBody                   string
	Group                         string        `xml:"MessageGroupId,omitempty"`
	User                          []mnsProperty `xml:"UserProperties>PropertyValue"`
	System                        []mnsProperty `xml:"SystemProperties>SystemPropertyValue"`
	MessageBodyMD5, ReceiptHandle string        `xml:",omitempty"`
}

// mnsBatch is the body of a request or a response for several messages.
type mnsBatch struct {
	XMLName  xml.Name
	Messages []mnsMessage `xml:"Message"`
	Handles  []string     `xml:"ReceiptHandle"`
}

func (c *Client) callMNS(method, query string, req *mnsBatch, allowed ...string) (resp mnsBatch, _ check.Outcome) {
	var body []byte
	if req != nil {
		body, _ = xml.Marshal(req) // strings cannot fail
	}
	target := "/queues/" + c.as.topic + "/messages" + query
	body, reply := c.as.mns.MNS(method, target, nil, body, c.wait(0))
	if !c.expect(method+" "+target, reply, allowed...) || len(body) == 0 {
		return resp, reply.Outcome
	}
	if err := xml.Unmarshal(body, &resp); err != nil {
		c.w.Fail("%s %s: %w: %s", method, target, err, body)
	}
	return resp, check.OK
}

func (c *Client) writeMNS(messages []*message) {
	req := &mnsBatch{XMLName: xml.Name{Local: "Messages"}}
	for _, m := range messages {
		out, all := mnsMessage{MessageBody: m.body, Group: m.key}, attributesOf(m)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			a := all[name]
			value := a.StringValue + base64.StdEncoding.EncodeToString(a.BinaryValue)
			out.User = append(out.User, mnsProperty{name, value, strings.ToUpper(a.DataType)})
		}
		c.drawProperties(m, mnsBaggage)
		if baggage := m.properties[mnsBaggage]; baggage != "" {
			out.System = []mnsProperty{{"baggage", baggage, "STRING"}}
		}
		req.Messages = append(req.Messages, out)
	}
	c.note(check.Unknown, messages...)
	resp, outcome := c.callMNS("POST", "", req)
	c.note(outcome, messages...)
	confirms := func(sent mnsMessage, m *message) bool { return strings.EqualFold(sent.MessageBodyMD5, md5Hex(m.body)) }
	if outcome == check.OK && !slices.EqualFunc(resp.Messages, messages, confirms) {
		c.w.Violated("MNS confirmed %s with %+v", messages, resp.Messages)
	}
}

// readMNS peeks, or receives and then deletes or releases.
func (c *Client) readMNS() {
	query, peeks := "?numofmessages=16", c.releases()
	if peeks {
		query += "&peekonly=true"
	} else if wait := c.wait(0); wait > 0 {
		query += fmt.Sprint("&waitseconds=", wait.Seconds())
	}
	resp, _ := c.callMNS("GET", query, nil, codeNoMessage)
	done := &mnsBatch{XMLName: xml.Name{Local: "ReceiptHandles"}}
	for _, m := range resp.Messages {
		c.received(queueConsumers, mns, m.content())
		done.Handles = append(done.Handles, m.ReceiptHandle)
	}
	if peeks || len(done.Handles) == 0 {
		return
	}
	if c.releases() {
		c.callMNS("PUT", "?receipthandle="+done.Handles[0]+"&visibilitytimeout=0", nil, codeNoMessage)
		done.Handles = done.Handles[1:]
	}
	// A batch has the status 404 if any entry fails, whatever the reason, and then no code.
	if len(done.Handles) > 0 {
		c.callMNS("DELETE", "", done, "malformed")
	}
}

func (m *mnsMessage) content() content {
	all := sqsconn.Attributes{}
	for _, p := range m.User {
		a := sqsconn.Attribute{DataType: mnsTypes[p.Type], StringValue: p.Value}
		if a.DataType == "Binary" {
			a.BinaryValue, _ = base64.StdEncoding.DecodeString(p.Value) // a part of it matches no message
			a.StringValue = ""
		}
		all[p.Name] = a
	}
	got := contentOfMessage(mns, m.MessageBody, m.Group, all)
	for _, p := range m.System {
		got.set("mns."+p.Name, p.Value)
	}
	return got
}
