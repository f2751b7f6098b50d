package sqs

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/httpwire"
)

const (
	// mnsNamespace lacks the final slash that it has in MNS's documentation and notifications, because the Java SDK cannot
	// parse an error whose namespace has it.
	mnsNamespace = "http://mns.aliyuncs.com/doc/v1"
	mnsVersion   = "2015-06-06"
)

// The limits of MNS.
const (
	mnsNameBytesMax    = 256
	mnsMessageBytesMax = 64 << 10
	mnsDelayMax        = 7 * 24 * 60 * 60
	mnsWaitMax         = 30
)

var mnsNumbers = []numberSetting{
	{"VisibilityTimeout", 1, visibilityMax, leaseOf},
	{"PollingWaitSeconds", 0, mnsWaitMax, waitOf},
	{"DelaySeconds", 0, mnsDelayMax, delayOf},
	{"MessageRetentionPeriod", 60, 7 * 24 * 60 * 60, ttlOf},
	{"MaximumMessageSize", 1024, mnsMessageBytesMax, nil},
}

func mnsProtocol() *protocol {
	return &protocol{
		name: "MNS", requestIDHeader: "x-mns-request-id", signature: mnsSignature, handle: handleMNS, refuse: refuseMNS,
		bodyBytesMax:   2 << 20, // a batch of the largest messages, with room for escapes
		strictReceipts: true,
	}
}

// mnsCall is a call with its parsed target.
type mnsCall struct {
	*call
	name, subscription string // name is that of a queue or topic
	query              map[string]string
}

// route is an operation, and the query parameters that it takes in lower case.
type route struct {
	perform    func(*mnsCall) (*httpwire.Response, error)
	parameters []string
}

// routes has every operation, by its method and its path with an asterisk for each name.
var routes = map[string]route{
	"GET queues":               {perform: listMNSQueues},
	"PUT queues/*":             {putQueue, []string{"metaoverride"}},
	"GET queues/*":             {perform: getQueue},
	"DELETE queues/*":          {perform: deleteMNSQueue},
	"POST queues/*/messages":   {perform: postMessages},
	"GET queues/*/messages":    {getMessages, []string{"numofmessages", "waitseconds", "peekonly"}},
	"PUT queues/*/messages":    {putVisibility, []string{"receipthandle", "visibilitytimeout"}},
	"DELETE queues/*/messages": {deleteMessages, []string{"receipthandle"}},

	"GET topics":                      {perform: listTopics},
	"PUT topics/*":                    {putTopic, []string{"metaoverride"}},
	"GET topics/*":                    {perform: getTopic},
	"DELETE topics/*":                 {perform: deleteTopic},
	"POST topics/*/messages":          {perform: publish},
	"GET topics/*/subscriptions":      {perform: listSubscriptions},
	"PUT topics/*/subscriptions/*":    {putSubscription, []string{"metaoverride"}},
	"GET topics/*/subscriptions/*":    {perform: getSubscription},
	"DELETE topics/*/subscriptions/*": {perform: unsubscribe},
}

func handleMNS(k *call) (*httpwire.Response, error) {
	path, query := splitTarget(k.Target)
	m := &mnsCall{call: k, query: query}
	segments := strings.Split(strings.Trim(path, "/"), "/")
	for i, name := range []*string{&m.name, &m.subscription} {
		if at := 2*i + 1; at < len(segments) {
			*name, _ = url.PathUnescape(segments[at]) // a malformed name is empty, which nothing has
			segments[at] = "*"
		}
	}
	r, known := routes[k.Method+" "+strings.Join(segments, "/")]
	if !known {
		return nil, codeUnknownAction.errorf("%.20s %.300q is not an operation on queues, topics or subscriptions; "+
			"weir has no account settings", k.Method, path)
	}
	for _, parameter := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(r.parameters, parameter) {
			return nil, codeQueryString.errorf("this operation has no query parameter %.100q", parameter)
		}
	}
	if digest := k.Header.Get("Content-Md5"); digest != "" && !matchesDigest(k.body, digest) {
		return nil, codeDigest.errorf("Content-MD5 does not match the body")
	}
	return r.perform(m)
}

// matchesDigest takes base64 of the MD5 digest, as HTTP defines it, or of its hexadecimal form, as the SDKs send it.
func matchesDigest(body []byte, digest string) bool {
	given, err := base64.StdEncoding.DecodeString(digest)
	sum := md5.Sum(body)
	return err == nil && (string(given) == string(sum[:]) || strings.EqualFold(string(given), hex.EncodeToString(sum[:])))
}

func refuseMNS(k *call, r *refusal) *httpwire.Response {
	return mnsResponse(r.mnsStatus, branch("Error",
		leaf("Code", r.mns), leaf("Message", r.message), leaf("RequestId", k.id), leaf("HostId", k.origin())))
}

// mnsResponse returns a response, which has no body if root is nil.
func mnsResponse(status int, root *element) *httpwire.Response {
	resp := &httpwire.Response{Status: status}
	if root != nil {
		resp = xmlResponse(status, root, mnsNamespace)
	}
	resp.Header = append(resp.Header, httpwire.Field{Name: "x-mns-version", Value: mnsVersion})
	return resp
}

func noContent(err error) (*httpwire.Response, error) { return mnsResponse(statusNoContent, nil), err }

// deleted responds to a deletion, which succeeds if there was nothing to delete.
func deleted(err error) (*httpwire.Response, error) {
	if errors.Is(err, bus.ErrNotFound) {
		return noContent(nil)
	}
	return noContent(err)
}

// located responds to a creation with the resource's location. A creation also succeeds if an equal resource exists.
func located(location string, created bool, err error) (*httpwire.Response, error) {
	resp := mnsResponse(statusNoContent, nil)
	if created {
		resp.Status = statusCreated
	}
	resp.Header = append(resp.Header, httpwire.Field{Name: "Location", Value: location})
	return resp, err
}

func (m *mnsCall) location(collection, name string) string {
	return m.origin() + "/" + collection + "/" + url.PathEscape(name)
}

// flag returns a query parameter that is true or false.
func (m *mnsCall) flag(name string) (bool, error) {
	value := strings.ToLower(cmp.Or(m.query[name], "false"))
	if value != "true" && value != "false" {
		return false, codeQueryString.errorf("the query parameter %s must be true or false", name)
	}
	return value == "true", nil
}

// settings parses the body of a PUT, which may be empty. override says that the request alters an existing resource
// instead of creating one.
func (m *mnsCall) settings(root string, children ...string) (_ *element, override bool, _ error) {
	override, err := m.flag("metaoverride")
	if err != nil || len(m.body) == 0 {
		return branch(root), override, err
	}
	e, err := parseXML(m.body)
	if err != nil {
		return nil, false, err
	}
	if !strings.EqualFold(cmp.Or(e.value("LoggingEnabled"), "false"), "false") {
		return nil, false, codeUnsupported.errorf("LoggingEnabled must be false: weir keeps no log of operations")
	}
	return e, override, e.expect(root, children...)
}

func checkMNSName(c *code, name string) error {
	if !isName(name, "-_.", mnsNameBytesMax) || !isName(name[:1], "", 1) {
		return c.errorf("name %.300q: use up to %d letters, digits, -, _ and periods, beginning with a letter or digit",
			name, mnsNameBytesMax)
	}
	return nil
}

// listing responds with the page of items that the headers ask for. describe returns nil for an item that is gone.
func listing[T any](
	m *mnsCall, root string, items []T, nameOf func(*T) string, describe func(_ *T, withMeta bool) (*element, error),
) (*httpwire.Response, error) {
	limit, err := parseNumber(codeInvalid, "x-mns-ret-number", cmp.Or(m.Header.Get("X-Mns-Ret-Number"), decimal(pageMax)),
		1, pageMax)
	if err != nil {
		return nil, err
	}
	after, err := base64.StdEncoding.DecodeString(m.Header.Get("X-Mns-Marker"))
	if err != nil {
		return nil, codeInvalid.errorf("x-mns-marker is not from an earlier response")
	}
	items, last := page(items, nameOf, string(after), int(limit))
	list := branch(root)
	for i := range items {
		e, err := describe(&items[i], strings.EqualFold(m.Header.Get("X-Mns-With-Meta"), "true"))
		if err != nil && !errors.Is(err, bus.ErrNotFound) {
			return nil, err
		}
		list.add(e)
	}
	list.add(optional("NextMarker", base64.StdEncoding.EncodeToString([]byte(last))))
	return mnsResponse(statusOK, list), nil
}

func (m *mnsCall) prefix() string { return m.Header.Get("X-Mns-Prefix") }

func putQueue(m *mnsCall) (*httpwire.Response, error) {
	names := []string{"LoggingEnabled"}
	for _, n := range mnsNumbers {
		names = append(names, n.name)
	}
	e, override, err := m.settings("Queue", names...)
	if err != nil {
		return nil, err
	}
	var edits []edit
	for _, n := range mnsNumbers {
		if e.child(n.name) == nil {
			continue
		}
		change, err := n.edit(e.value(n.name))
		if err != nil {
			return nil, err
		}
		edits = append(edits, change)
	}
	if override {
		return noContent(m.alterQueue(m.name, edits...))
	}
	if err := checkMNSName(codeQueueName, m.name); err != nil {
		return nil, err
	}
	s := bus.DefaultSettings()
	s.TTL, s.MaxBytes = retentionDefault, mnsMessageBytesMax
	created, err := m.createQueue(m.name, s, edits)
	return located(m.location("queues", m.name), created, err)
}

func getQueue(m *mnsCall) (*httpwire.Response, error) {
	q, err := m.queues.Describe(m.sc, m.name)
	if err != nil {
		return nil, err
	}
	e, err := m.describeQueue(&q, true)
	return mnsResponse(statusOK, e), err
}

func (m *mnsCall) describeQueue(q *bus.Info, withMeta bool) (*element, error) {
	e := branch("Queue", leaf("QueueURL", m.location("queues", q.Name)))
	if !withMeta {
		return e, nil
	}
	stats, err := m.queues.Stats(m.sc, bus.Queue{Name: q.Name})
	if err != nil {
		return nil, err
	}
	e.add(leaf("QueueName", q.Name), leaf("CreateTime", unixSeconds(q.Created)),
		leaf("LastModifyTime", unixSeconds(q.Modified)), leaf("LoggingEnabled", "False"),
		leaf("ActiveMessages", decimal(stats.Visible)), leaf("InactiveMessages", decimal(stats.InFlight)),
		leaf("DelayMessages", decimal(stats.Delayed)))
	for _, n := range mnsNumbers {
		e.add(leaf(n.name, n.of(&q.Settings)))
	}
	return e, nil
}

func deleteMNSQueue(m *mnsCall) (*httpwire.Response, error) {
	return deleted(m.queues.Delete(m.sc, m.name))
}

func listMNSQueues(m *mnsCall) (*httpwire.Response, error) {
	queues, err := m.list(m.prefix())
	if err != nil {
		return nil, err
	}
	return listing(m, "Queues", queues, queueName, m.describeQueue)
}
