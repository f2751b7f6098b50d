package sqs

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/httpwire"
)

// A topic is an exchange, and a subscription a binding. These are their attributes.
const (
	topicBytesKey = "mns.MaximumMessageSize"
	endpointKey   = "mns.Endpoint"
	filterKey     = "mns.FilterTag" // not the binding's key, because it can change
	formatKey     = "mns.NotifyContentFormat"
	// strategyKey is only reported: a publication is confirmed once every copy is durable, so nothing is retried later.
	strategyKey = "mns.NotifyStrategy"
)

const (
	tagCharsMax      = 16
	endpointBytesMax = 512
	// subscriptionBytes is about what a request needs to look at one subscription.
	subscriptionBytes = 96
	// topicRetention is what MNS reports for every topic.
	topicRetention = "86400"
)

// ofTopic translates an error about an exchange into MNS's error for a topic.
func (m *mnsCall) ofTopic(err error) error {
	switch {
	case errors.Is(err, bus.ErrNotFound):
		return codeNoTopic.errorf("the topic %.300q does not exist", m.name)
	case errors.Is(err, bus.ErrConflict):
		return codeTopicExists.errorf("the topic %s exists with other attributes", m.name)
	}
	return err
}

func (m *mnsCall) topic() (bus.Exchange, error) {
	x, err := m.queues.DescribeExchange(m.sc, m.name)
	return x, m.ofTopic(err)
}

func topicBytes(x *bus.Exchange) int {
	limit, _ := strconv.Atoi(x.Attributes[topicBytesKey]) // another protocol's exchange has none
	return cmp.Or(limit, mnsMessageBytesMax)
}

func putTopic(m *mnsCall) (*httpwire.Response, error) {
	const size = "MaximumMessageSize"
	e, override, err := m.settings("Topic", size, "LoggingEnabled")
	if err != nil {
		return nil, err
	}
	given := cmp.Or(e.value(size), decimal(mnsMessageBytesMax))
	limit, err := parseNumber(codeInvalid, size, given, 1024, mnsMessageBytesMax)
	if err != nil {
		return nil, err
	}
	attributes := map[string]string{topicBytesKey: decimal(limit)}
	if override {
		if e.value(size) == "" {
			clear(attributes)
		}
		return noContent(m.ofTopic(m.queues.AlterExchange(m.sc, m.name, attributes)))
	}
	if err := checkMNSName(codeTopicName, m.name); err != nil {
		return nil, err
	}
	_, created, err := m.queues.DeclareExchange(m.sc, m.name, attributes)
	return located(m.location("topics", m.name), created, m.ofTopic(err))
}

func getTopic(m *mnsCall) (*httpwire.Response, error) {
	x, err := m.topic()
	if err != nil {
		return nil, err
	}
	e, err := m.describeTopic(&x, true)
	return mnsResponse(statusOK, e), err
}

func (m *mnsCall) describeTopic(x *bus.Exchange, withMeta bool) (*element, error) {
	e := branch("Topic", leaf("TopicURL", m.location("topics", x.Name)))
	if withMeta {
		e.add(leaf("TopicName", x.Name), leaf("CreateTime", unixSeconds(x.Created)),
			leaf("LastModifyTime", unixSeconds(x.Modified)), leaf("MaximumMessageSize", strconv.Itoa(topicBytes(x))),
			leaf("MessageRetentionPeriod", topicRetention), leaf("MessageCount", "0"), leaf("LoggingEnabled", "False"))
	}
	return e, nil
}

func deleteTopic(m *mnsCall) (*httpwire.Response, error) {
	return deleted(m.queues.DeleteExchange(m.sc, m.name))
}

func listTopics(m *mnsCall) (*httpwire.Response, error) {
	topics, err := m.queues.ListExchanges(m.sc, m.prefix())
	if err != nil {
		return nil, err
	}
	return listing(m, "Topics", topics, func(x *bus.Exchange) string { return x.Name }, m.describeTopic)
}

// subscriptionAttributes validates and returns the attributes that a request sets, under their stored keys.
func subscriptionAttributes(e *element) (map[string]string, error) {
	attributes := map[string]string{}
	for _, c := range e.children {
		attributes["mns."+c.name] = e.value(c.name)
	}
	isOneOf := func(key string, values ...string) bool {
		value, given := attributes[key]
		return !given || slices.Contains(values, value)
	}
	switch {
	case !isOneOf(strategyKey, "BACKOFF_RETRY", "EXPONENTIAL_DECAY_RETRY"):
		return nil, codeInvalid.errorf("NotifyStrategy must be BACKOFF_RETRY or EXPONENTIAL_DECAY_RETRY")
	case !isOneOf(formatKey, "XML", "JSON", "SIMPLIFIED"):
		return nil, codeInvalid.errorf("NotifyContentFormat must be XML, JSON or SIMPLIFIED")
	case utf8.RuneCountInString(attributes[filterKey]) > tagCharsMax:
		return nil, codeInvalid.errorf("FilterTag can have up to %d characters", tagCharsMax)
	}
	return attributes, nil
}

func putSubscription(m *mnsCall) (*httpwire.Response, error) {
	e, override, err := m.settings("Subscription", "Endpoint", "FilterTag", "NotifyStrategy", "NotifyContentFormat")
	if err != nil {
		return nil, err
	}
	given, err := subscriptionAttributes(e)
	if err != nil {
		return nil, err
	}
	if override {
		return noContent(m.alterSubscription(given))
	}
	endpoint := given[endpointKey]
	_, queue, _ := strings.Cut(endpoint, ":queues/")
	if !strings.HasPrefix(endpoint, "acs:mns:") || queue == "" || len(endpoint) > endpointBytesMax {
		return nil, codeEndpoint.errorf("the endpoint must be a queue, as acs:mns:REGION:ACCOUNT:queues/NAME; weir " +
			"does not push to HTTP, mail or SMS")
	}
	if err := checkMNSName(codeSubscriptionName, m.subscription); err != nil {
		return nil, err
	}
	attributes := map[string]string{strategyKey: "BACKOFF_RETRY", formatKey: "XML"}
	maps.Copy(attributes, given)
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if attributes[name] == "" {
			delete(attributes, name)
		}
	}
	created, err := m.queues.Bind(m.sc, m.name, bus.Binding{Name: m.subscription, Queue: queue, Attributes: attributes})
	if errors.Is(err, bus.ErrConflict) {
		err = codeSubscriptionExists.errorf("the subscription %s exists with other attributes", m.subscription)
	}
	return located(m.subscriptionURL(m.subscription), created, m.ofTopic(err))
}

func (m *mnsCall) alterSubscription(given map[string]string) error {
	b, err := m.binding()
	if err != nil {
		return err
	}
	if endpoint, named := given[endpointKey]; named && endpoint != b.Attributes[endpointKey] {
		return codeEndpoint.errorf("the endpoint of a subscription cannot change; subscribe again")
	}
	return m.queues.AlterBinding(m.sc, m.name, m.subscription, given)
}

func (m *mnsCall) binding() (*bus.Binding, error) {
	b, err := bus.DescribeBinding(m.sc, m.queues, m.name, m.subscription)
	if b == nil && err == nil {
		return nil, codeNoSubscription.errorf("the topic %s has no subscription %.300q", m.name, m.subscription)
	}
	return b, m.ofTopic(err)
}

func (m *mnsCall) subscriptionURL(name string) string {
	return m.location("topics", m.name) + "/subscriptions/" + url.PathEscape(name)
}

func getSubscription(m *mnsCall) (*httpwire.Response, error) {
	b, err := m.binding()
	if err != nil {
		return nil, err
	}
	e, err := m.describeSubscription(b, true)
	return mnsResponse(statusOK, e), err
}

func (m *mnsCall) describeSubscription(b *bus.Binding, withMeta bool) (*element, error) {
	e := branch("Subscription", leaf("SubscriptionURL", m.subscriptionURL(b.Name)))
	if withMeta {
		e.add(leaf("SubscriptionName", b.Name), leaf("Subscriber", account), leaf("TopicOwner", account),
			leaf("TopicName", m.name), leaf("Endpoint", b.Attributes[endpointKey]),
			leaf("NotifyStrategy", b.Attributes[strategyKey]), leaf("NotifyContentFormat", b.Attributes[formatKey]),
			optional("FilterTag", b.Attributes[filterKey]),
			leaf("CreateTime", unixSeconds(b.Created)), leaf("LastModifyTime", unixSeconds(b.Modified)))
	}
	return e, nil
}

func unsubscribe(m *mnsCall) (*httpwire.Response, error) {
	return deleted(m.queues.Unbind(m.sc, m.name, m.subscription))
}

func listSubscriptions(m *mnsCall) (*httpwire.Response, error) {
	x, err := m.topic()
	if err != nil {
		return nil, err
	}
	matching := slices.DeleteFunc(slices.Clone(x.Bindings), func(b bus.Binding) bool {
		return !strings.HasPrefix(b.Name, m.prefix())
	})
	return listing(m, "Subscriptions", matching, func(b *bus.Binding) string { return b.Name }, m.describeSubscription)
}

// notification is a published message with its origin, as the formats XML and JSON deliver it.
type notification struct {
	TopicOwner, TopicName, Subscriber, SubscriptionName string
	MessageID                                           string `json:"MessageId"`
	Message                                             text
	MessageMD5                                          string
	MessageTag                                          string `json:",omitempty"`
	PublishTime                                         string
}

// bodyFor returns what a subscription's queue gets.
func (n notification) bodyFor(b *bus.Binding) []byte {
	n.SubscriptionName = b.Name
	switch b.Attributes[formatKey] {
	case "JSON":
		return encodeJSON(&n)
	case "XML":
		return branch("Notification", leaf("TopicOwner", n.TopicOwner), leaf("TopicName", n.TopicName),
			leaf("Subscriber", n.Subscriber), leaf("SubscriptionName", n.SubscriptionName), leaf("MessageId", n.MessageID),
			leaf("MessageMD5", n.MessageMD5), &element{name: "Message", text: n.Message},
			optional("MessageTag", n.MessageTag), leaf("PublishTime", n.PublishTime)).document(mnsNamespace + "/")
	}
	return n.Message
}

func publish(m *mnsCall) (*httpwire.Response, error) {
	e, err := parseXML(m.body)
	if err != nil {
		return nil, err
	}
	x, err := m.topic()
	if err != nil {
		return nil, err
	}
	published, tag := parseMessage(e, "MessageTag"), e.value("MessageTag")
	if err := published.check(topicBytes(&x)); err != nil {
		return nil, err
	}
	if utf8.RuneCountInString(tag) > tagCharsMax {
		return nil, codeInvalid.errorf("MessageTag can have up to %d characters", tagCharsMax)
	}
	n := notification{
		TopicOwner: account, TopicName: m.name, Subscriber: account, MessageID: mnsID(m.id), Message: published.body,
		MessageMD5: strings.ToUpper(md5Hex(published.body)), MessageTag: tag, PublishTime: decimal(m.h.Wall().UnixMilli()),
	}
	matches := func(b *bus.Binding) bool { return b.Attributes[filterKey] == "" || b.Attributes[filterKey] == tag }
	copied := 0
	for i := range x.Bindings {
		if matches(&x.Bindings[i]) {
			copied++
		}
	}
	if err := m.holdFor(min(copied, bus.CopiesAtOnce)*len(m.body) + len(x.Bindings)*subscriptionBytes); err != nil {
		return nil, err
	}
	m.nc.Flow.Published()
	defer m.nc.Flow.Acknowledged(1)
	record := published.record()
	err = m.queues.Publish(m.sc, m.name, func(b *bus.Binding) (bus.Message, bool) {
		if !matches(b) {
			return bus.Message{}, false
		}
		routed := record
		routed.Body = n.bodyFor(b)
		return routed, true
	})
	if err != nil {
		return nil, m.ofTopic(err)
	}
	m.nc.Counters.MessagesIn.Add(1)
	return mnsResponse(statusCreated, branch("Message", identify(n.MessageID, published.body)...)), nil
}
