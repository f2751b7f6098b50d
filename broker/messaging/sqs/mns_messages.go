package sqs

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/httpwire"
)

// The limits of MNS.
const (
	mnsBatchMax      = 16
	mnsPropertiesMax = 50
)

// propertyTypes maps the types of MNS to those that are stored.
var propertyTypes = map[string]string{
	"STRING": typeString, "NUMBER": typeNumber, "BINARY": typeBinary, "BOOLEAN": typeBoolean,
}

// parseMessage parses the elements that the messages of queues and topics share. others names further elements that are
// allowed, which the caller parses.
func parseMessage(e *element, others ...string) message {
	m := message{body: e.content("MessageBody"), group: e.value("MessageGroupId")}
	var userErr, systemErr error
	m.attributes, userErr = parseProperties(e.child("UserProperties"), "PropertyValue")
	m.system, systemErr = parseProperties(e.child("SystemProperties"), "SystemPropertyValue")
	shared := []string{"MessageBody", "MessageGroupId", "UserProperties", "SystemProperties"}
	m.err = cmp.Or(e.expect("Message", append(shared, others...)...), userErr, systemErr)
	if body := e.child("MessageBody"); body != nil && len(body.children) > 0 {
		m.err = codeMalformed.errorf("MessageBody contains an element; escape the body, or put it in a CDATA section")
	}
	// systemNames[1:] leaves out traceHeader, which only SQS has.
	for _, a := range m.system {
		if !slices.Contains(systemNames[1:], a.name) || a.dataType != typeString || len(a.value) > systemBytesMax {
			m.err = codeInvalid.errorf("the system properties are %s, each a STRING of up to %d bytes",
				strings.Join(systemNames[1:], ", "), systemBytesMax)
		}
	}
	return m
}

func parseProperties(list *element, item string) (properties []attribute, _ error) {
	if list == nil {
		return nil, nil
	}
	if len(list.children) > mnsPropertiesMax {
		return nil, codeInvalid.errorf("the message has %d properties; the limit is %d", len(list.children), mnsPropertiesMax)
	}
	for _, e := range list.children {
		if err := e.expect(item, "Name", "Value", "Type"); err != nil {
			return nil, err
		}
		a := attribute{e.value("Name"), cmp.Or(propertyTypes[e.value("Type")], e.value("Type")), e.content("Value")}
		if a.isBinary() {
			decoded, err := base64.StdEncoding.DecodeString(e.value("Value"))
			if err != nil {
				return nil, codeInvalid.errorf("the value of the BINARY property %.300q is not base64", a.name)
			}
			a.value = decoded
		}
		properties = append(properties, a)
	}
	properties = distinct(properties)
	if len(properties) < len(list.children) {
		return nil, codeInvalid.errorf("two properties of the message have the same name")
	}
	return properties, nil
}

// propertiesElement returns nil without properties.
func propertiesElement(name, item string, properties []attribute) *element {
	if len(properties) == 0 {
		return nil
	}
	list := branch(name)
	for _, a := range properties {
		dataType, value := strings.ToUpper(baseType(a.dataType)), string(a.value)
		switch {
		case a.isBinary():
			value = base64.StdEncoding.EncodeToString(a.value)
		case a.dataType == typeBoolean && (strings.EqualFold(value, "true") || strings.EqualFold(value, "false")):
			dataType = "BOOLEAN"
		}
		list.add(branch(item, leaf("Name", a.name), leaf("Value", value), leaf("Type", dataType)))
	}
	return list
}

func parseQueueMessage(e *element) message {
	m := parseMessage(e, "DelaySeconds", "Priority")
	if e.child("DelaySeconds") != nil {
		delay, err := parseNumber(codeInvalid, "DelaySeconds", e.value("DelaySeconds"), 0, mnsDelayMax)
		m.delay, m.err = new(time.Duration(delay)*time.Second), cmp.Or(m.err, err)
	}
	if text := e.value("Priority"); text != "" {
		priority, err := parseNumber(codeInvalid, "Priority", text, 1, bus.PriorityMax)
		m.priority, m.err = priority, cmp.Or(m.err, err)
	}
	return m
}

func checkMNSBatch(e *element) error {
	if len(e.children) == 0 || len(e.children) > mnsBatchMax {
		return codeInvalid.errorf("the batch has %d entries; it must have 1 to %d", len(e.children), mnsBatchMax)
	}
	return nil
}

// identify returns the MessageId and MessageBodyMD5 elements of a message. MNS writes the digest in upper case.
func identify(id string, body []byte) []*element {
	return []*element{leaf("MessageId", id), leaf("MessageBodyMD5", strings.ToUpper(md5Hex(body)))}
}

func mnsID(id string) string { return strings.ToUpper(strings.ReplaceAll(id, "-", "")) }

func failure(err error) []*element {
	r := refusalOf(err)
	return []*element{leaf("ErrorCode", r.mns), leaf("ErrorMessage", r.message)}
}

func postMessages(m *mnsCall) (*httpwire.Response, error) {
	root, err := parseXML(m.body)
	if err != nil {
		return nil, err
	}
	entries, isBatch := []*element{root}, root.name == "Messages"
	if isBatch {
		entries, err = root.children, checkMNSBatch(root)
	}
	q, queueErr := m.queues.Cached(m.sc, m.name)
	if err = cmp.Or(queueErr, err); err != nil {
		return nil, err
	}
	messages := make([]message, len(entries))
	for i, e := range entries {
		messages[i] = parseQueueMessage(e)
	}
	outcomes, err := m.send(&q, messages)
	if err != nil {
		return nil, err
	}
	results, status := branch("Messages"), statusCreated
	for i, sent := range outcomes {
		if sent.Err == nil {
			results.add(branch("Message", identify(mnsID(uuidText(sent.ID)), messages[i].body)...))
		} else {
			results.add(branch("Message", failure(sent.Err)...))
			status = codeInternal.mnsStatus // whatever the reason
		}
	}
	if isBatch {
		return mnsResponse(status, results), nil
	}
	return mnsResponse(statusCreated, results.children[0]), outcomes[0].Err
}

// fetch receives or peeks, as the query says.
func (m *mnsCall) fetch() (_ []bus.Delivery, peeked bool, _ error) {
	peek, peekErr := m.flag("peekonly")
	limit, limitErr := parseNumber(codeInvalid, "numOfMessages", cmp.Or(m.query["numofmessages"], "1"), 1, mnsBatchMax)
	wait, waitErr := parseNumber(codeInvalid, "waitseconds", cmp.Or(m.query["waitseconds"], "0"), 0, mnsWaitMax)
	q, err := m.queues.Cached(m.sc, m.name)
	if err = cmp.Or(err, peekErr, limitErr, waitErr); err != nil {
		return nil, false, err
	}
	if peek {
		deliveries, err := m.queues.Peek(m.sc, bus.Queue{Name: m.name}, int(limit))
		return deliveries, true, err
	}
	want := bus.Receive{Max: int(limit)}
	if m.query["waitseconds"] != "" {
		want.Wait = new(time.Duration(wait) * time.Second)
	}
	deliveries, err := m.receive(&q, want)
	return deliveries, false, err
}

func getMessages(m *mnsCall) (*httpwire.Response, error) {
	deliveries, peeked, err := m.fetch()
	if err != nil {
		return nil, err
	}
	if len(deliveries) == 0 {
		return nil, codeNoMessage.errorf("Message not exist.") // programs compare this text
	}
	list := branch("Messages")
	for i := range deliveries {
		list.add(messageElement(&deliveries[i], peeked))
	}
	if m.query["numofmessages"] == "" {
		return mnsResponse(statusOK, list.children[0]), nil
	}
	return mnsResponse(statusOK, list), nil
}

func messageElement(d *bus.Delivery, peeked bool) *element {
	m := messageOf(d)
	if len(m.body) == 0 {
		m.flagEncoded([]byte("\n")) // the Python SDK fails on an empty element; base64 decoders skip this
	}
	system := slices.DeleteFunc(m.system, func(a attribute) bool { return a.name == traceHeader })
	e := branch("Message", identify(mnsID(uuidText(d.ID)), m.body)...)
	e.add(&element{name: "MessageBody", text: m.body}, leaf("EnqueueTime", decimal(d.SentAt)),
		leaf("FirstDequeueTime", decimal(cmp.Or(d.FirstReceivedAt, d.SentAt))),
		leaf("DequeueCount", decimal(int64(d.Count))), leaf("Priority", decimal(bus.PriorityOf(d.Headers))),
		optional("MessageGroupId", m.group), propertiesElement("UserProperties", "PropertyValue", m.attributes),
		propertiesElement("SystemProperties", "SystemPropertyValue", system))
	if !peeked {
		e.add(leaf("ReceiptHandle", handleOf(d.Receipt)), leaf("NextVisibleTime", decimal(d.LeasedUntil)))
	}
	return e
}

var errNoReceipt = codeNoReceipt.errorf("the request needs the query parameter ReceiptHandle")

func putVisibility(m *mnsCall) (*httpwire.Response, error) {
	handle, timeout := m.query["receipthandle"], m.query["visibilitytimeout"]
	if handle == "" {
		return nil, errNoReceipt
	}
	if timeout == "" {
		return nil, codeNoVisibility.errorf("the request needs the query parameter VisibilityTimeout")
	}
	value, err := parseNumber(codeInvalid, "VisibilityTimeout", timeout, 0, visibilityMax)
	hide := time.Duration(value) * time.Second
	visibleAt := m.h.Wall().Add(hide)
	return mnsResponse(statusOK, branch("ChangeVisibility",
		leaf("ReceiptHandle", handle), leaf("NextVisibleTime", decimal(visibleAt.UnixMilli())),
	)), m.settleOne(m.name, settlement{handle: handle, hide: &hide, err: err})
}

func deleteMessages(m *mnsCall) (*httpwire.Response, error) {
	if handle := m.query["receipthandle"]; handle != "" {
		return noContent(m.settleOne(m.name, settlement{handle: handle}))
	}
	if len(m.body) == 0 {
		return nil, errNoReceipt
	}
	root, err := parseXML(m.body)
	if err != nil {
		return nil, err
	}
	if err := checkMNSBatch(root); err != nil {
		return nil, err
	}
	list := make([]settlement, len(root.children))
	for i, e := range root.children {
		list[i] = settlement{handle: strings.TrimSpace(string(e.text)), err: e.expect("ReceiptHandle")}
	}
	if err := m.settle(m.name, list); err != nil {
		return nil, err
	}
	failed := branch("Errors")
	for _, s := range list {
		if s.err != nil {
			failed.add(branch("Error", append(failure(s.err), leaf("ReceiptHandle", s.handle))...))
		}
	}
	if len(failed.children) > 0 {
		return mnsResponse(codeNoMessage.mnsStatus, failed), nil // whatever the reasons
	}
	return noContent(nil)
}
