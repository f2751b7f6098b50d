package interop

import (
	"strings"

	"github.com/weirmq/weir/internal/httpwire"
)

const mnsEndpoint = "<Endpoint>acs:mns:local:000000000000:queues/$</Endpoint>"

func element(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }

// mns sends a request such as "GET /queues/$", and returns its response. Other brokers must see each change at once.
func (l *lifecycle) mns(request, body string, texts ...string) string {
	if l.stopped {
		return ""
	}
	l.as.mns.Roam()
	method, target, _ := strings.Cut(l.named(request), " ")
	response, reply := l.as.mns.MNS(method, target, nil, []byte(l.named(body)), 0)
	if reply.Code == codeNoMessage { // a fault may leave a lease that nobody holds, or end one
		l.stopped = true
		return ""
	}
	l.require(request+" "+body, reply, string(response), texts...)
	return string(response)
}

func (l *lifecycle) mnsLists(target string, texts ...string) {
	if !l.stopped {
		header := httpwire.Header{"X-Mns-Prefix": {l.name}, "X-Mns-With-Meta": {"true"}, "X-Mns-Ret-Number": {"1"}}
		response, reply := l.as.mns.MNS("GET", l.named(target), header, nil, 0)
		l.requireListed("GET "+target, reply, string(response), texts...)
	}
}

func (l *lifecycle) mnsRefuses(code, request, body string) {
	if !l.stopped {
		method, target, _ := strings.Cut(l.named(request), " ")
		_, reply := l.as.mns.MNS(method, target, nil, []byte(l.named(body)), 0)
		l.requireRefused(request+" "+body, reply, code)
	}
}

// mnsQueue manages a queue, which SQS must show too, and passes a message through it.
func (l *lifecycle) mnsQueue() {
	lease, size := element("VisibilityTimeout", "45"), element("MaximumMessageSize", "2048")
	l.mns("PUT /queues/$", element("Queue", lease+element("LoggingEnabled", "False")))
	l.mns("PUT /queues/$?metaoverride=true", element("Queue", size))
	l.mns("GET /queues/$", "", lease, size, element("ActiveMessages", "0"))
	l.mnsLists("/queues", element("QueueName", "$"), "!NextMarker")
	l.sqs("GetQueueAttributes", "$", `"AttributeNames":["All"]`, `"VisibilityTimeout":"45"`, `"MaximumMessageSize":"2048"`)
	body := element("MessageBody", "job")
	flag := element("UserProperties", element("PropertyValue", "<Name>a</Name><Value>true</Value><Type>BOOLEAN</Type>"))
	sent := l.mns("POST /queues/$/messages", element("Message", body+flag+element("Priority", "8")))
	id := element("MessageId", between(sent, "<MessageId>", "<"))
	handle := between(l.mns("GET /queues/$/messages?waitseconds=1", "", id, body, flag), "<ReceiptHandle>", "<")
	l.mns("PUT /queues/$/messages?receipthandle="+handle+"&visibilitytimeout=60", "", handle)
	l.mns("DELETE /queues/$/messages?receipthandle="+handle, "")
	l.mnsRefuses(codeNoMessage, "GET /queues/$/messages", "")
	l.mns("DELETE /queues/$", "")
	l.mns("DELETE /queues/$", "")
	l.mnsRefuses("QueueNotExist", "GET /queues/$", "")
}

// mnsTopic manages a topic and a subscription, and receives a notification over SQS.
func (l *lifecycle) mnsTopic() {
	const subscription = " /topics/$/subscriptions/$"
	size, tag := element("MaximumMessageSize", "2048"), element("FilterTag", "red")
	format, notification := "JSON", `\"TopicName\":\"$\"`
	if l.oneIn(2) {
		format, notification = "XML", element("TopicName", "$")
	}
	format = element("NotifyContentFormat", format)
	strategy := element("NotifyStrategy", "EXPONENTIAL_DECAY_RETRY")
	l.mns("PUT /queues/$", "")
	l.mns("PUT /topics/$", "")
	l.mnsRefuses("TopicAlreadyExist", "PUT /topics/$", element("Topic", size))
	l.mns("PUT /topics/$?metaoverride=true", element("Topic", size))
	l.mns("GET /topics/$", "", size)
	l.mnsLists("/topics", element("TopicName", "$"), size)
	l.mns("PUT"+subscription, element("Subscription", mnsEndpoint+tag+format))
	l.mnsRefuses("SubscriptionAlreadyExist", "PUT"+subscription, element("Subscription", mnsEndpoint))
	l.mns("PUT"+subscription+"?metaoverride=true", element("Subscription", strategy))
	l.mns("GET"+subscription, "", mnsEndpoint, tag, format, strategy)
	l.mnsLists("/topics/$/subscriptions", element("SubscriptionName", "$"))
	l.mns("POST /topics/$/messages",
		element("Message", "<MessageBody>filtered</MessageBody><MessageTag>blue</MessageTag>"))
	sent := l.mns("POST /topics/$/messages",
		element("Message", "<MessageBody>news</MessageBody><MessageTag>red</MessageTag>"))
	l.sqs("ReceiveMessage", "$", `"MaxNumberOfMessages":10`, "news", notification, between(sent, "<MessageId>", "<"),
		"!filtered")
	l.mns("DELETE"+subscription, "")
	l.mnsRefuses("SubscriptionNotExist", "GET"+subscription, "")
	l.mns("DELETE /topics/$", "")
	l.mnsRefuses("TopicNotExist", "GET /topics/$", "")
	l.mns("DELETE /queues/$", "")
}

// mnsMistakes sends what MNS refuses. No reader of the shared topic may get any of it.
func (l *lifecycle) mnsMistakes() {
	const invalid = "InvalidArgument"
	messages := " /queues/" + l.as.topic + "/messages"
	with := func(more string) string { return element("Message", element("MessageBody", "x")+more) }
	property := func(dataType string) string {
		return element("PropertyValue", "<Name>a</Name><Value>?</Value>"+element("Type", dataType))
	}
	for _, row := range some(l, []struct{ code, request, body string }{
		{"InvalidRequestURL", "GET /account", ""},
		{"InvalidQueryString", "GET" + messages + "?colour=red", ""},
		{"InvalidQueryString", "GET" + messages + "?peekonly=maybe", ""},
		{invalid, "GET" + messages + "?numofmessages=17", ""},
		{"MalformedXML", "POST" + messages, "<Message>"},
		{"MalformedXML", "POST" + messages, element("Letter", "")},
		{"MalformedXML", "POST" + messages, element("Message", element("MessageBody", "<a/>"))},
		{invalid, "POST" + messages, element("Messages", "")},
		{invalid, "POST" + messages, with(element("Colour", "red"))},
		{invalid, "POST" + messages, with(element("Priority", "17"))},
		{invalid, "POST" + messages, with(element("UserProperties", property("BINARY")))},
		{invalid, "POST" + messages, with(element("UserProperties", property("STRING")+property("STRING")))},
		{"MissingReceiptHandle", "PUT" + messages, ""},
		{"MissingReceiptHandle", "DELETE" + messages, ""},
		{"MissingVisibilityTimeout", "PUT" + messages + "?receipthandle=a", ""},
		{"ReceiptHandleError", "DELETE" + messages + "?receipthandle=a", ""},
		{"InvalidQueueName", "PUT /queues/-$", ""},
		{invalid, "PUT /queues/$", element("Queue", element("LoggingEnabled", "True"))},
		{invalid, "PUT /queues/$", element("Queue", element("VisibilityTimeout", "0"))},
		{"TopicNameInvalid", "PUT /topics/-$", ""},
		{"TopicNotExist", "POST /topics/$/messages", with("")},
		{"EndpointInvalid", "PUT /topics/$/subscriptions/a", element("Subscription", element("Endpoint", "mail:a"))},
		{invalid, "PUT /topics/$/subscriptions/a", element("Subscription", element("NotifyContentFormat", "STREAM"))},
	}) {
		l.mnsRefuses(row.code, row.request, row.body)
	}
}
