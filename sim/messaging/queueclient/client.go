package queueclient

import (
	"encoding/json"
	"encoding/xml"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/sim/check"
)

const (
	dialTimeout = 500 * time.Millisecond
	redialPause = 100 * time.Millisecond

	codeNoQueue    = "QueueDoesNotExist"
	codeInvalid    = "InvalidParameterValue"
	codeBadReceipt = "ReceiptHandleIsInvalid"
)

// Client is one application. It has at most one connection, which belongs to the task that is using the client.
type Client struct {
	*Run
	broker int // an index into World.Brokers
	addr   string
	conn   host.Conn
	http   *simhttp.Client
	held   []int // deliveries that it has yet to delete
	sentAt int64 // of the last RocketMQ request

	// Login makes it use the listeners that require one. It may be nil.
	Login *Login
	Task
}

// Task is the circumstances of a client's next operations.
type Task struct {
	Host      host.Host
	Scope     *host.Scope
	Rand      *rand.Rand
	Patience  time.Duration // for a response, besides a long poll
	NextValue func() check.Value
	// Body returns a text that contains a value, and ValueIn finds that again.
	Body    func(v check.Value, padding int) string
	ValueIn func(body []byte) (check.Value, bool)
}

// NewClient returns a client that begins at the n-th broker. The caller sets its Task.
func (r *Run) NewClient(n int) *Client { return &Client{Run: r, broker: n} }

// Close hangs up. The next request dials again.
func (c *Client) Close() {
	if c.conn != nil {
		_ = c.conn.Close() // nothing is left to send
		c.conn = nil
	}
}

func (c *Client) oneIn(n int) bool { return c.Rand.IntN(n) == 0 }

// result is the outcome of a request, or of one entry of a batch.
type result struct {
	check.Outcome
	code, text string // of a refusal that blames the client
}

var (
	succeeded = result{Outcome: check.OK}
	unknown   = result{Outcome: check.Unknown}
	notDone   = result{Outcome: check.Failed}
)

// connect tries one broker after another, for as long as the client would wait for a response.
func (c *Client) connect(port string) bool {
	for until := c.Host.Now().Add(c.Patience); ; c.broker++ {
		brokers := c.w.Brokers()
		addr := brokers[c.broker%len(brokers)] + ":" + c.Login.port(port)
		if c.conn != nil && c.addr == addr {
			return true
		}
		c.Close()
		sc, cancel := c.Scope.Child(c.Host.Now().Add(dialTimeout))
		conn, err := c.Host.Network().Dial(sc, addr)
		cancel()
		if err == nil {
			c.addr, c.conn, c.http = addr, conn, simhttp.NewClient(conn)
			return true
		}
		if c.Host.Now() >= until || c.Host.Sleep(c.Scope, redialPause) != nil {
			c.broker++
			return false
		}
	}
}

// exchange sends a request, and returns the body of the response. After an unknown outcome, the client goes on to
// another broker.
func (c *Client) exchange(port string, req httpwire.Request, body []byte, wait time.Duration) ([]byte, result) {
	if !c.connect(port) {
		return nil, notDone
	}
	deadline := c.Host.Now().Add(c.Patience + wait)
	c.conn.SetDeadlines(deadline, deadline)
	req.Host = c.addr
	c.sign(port, &req, body)
	resp, err := c.http.Do(req, body)
	if err != nil || resp.Close {
		c.Close()
	}
	if err != nil {
		c.broker++
		return nil, unknown
	}
	switch {
	case resp.Status < 300:
		return resp.Body, succeeded
	case resp.Status < 500:
		return nil, refusal(port, resp.Body)
	}
	c.broker++
	return nil, unknown
}

func refusal(port string, body []byte) result {
	var e struct {
		Code string `json:"__type" xml:"Code"`
	}
	decode := json.Unmarshal
	if port == MNSPort {
		decode = xml.Unmarshal
	}
	if decode(body, &e) != nil || e.Code == "" {
		e.Code = "malformed"
	}
	return refused(e.Code, string(body))
}

// refused drops the namespace of a code. SQS has two names for some, and uses the older in batches.
func refused(code, text string) result {
	code = code[strings.LastIndexAny(code, "#.")+1:]
	switch code {
	case "NonExistentQueue":
		code = codeNoQueue
	case "InvalidParameterValueException":
		code = codeInvalid
	case "MissingRequiredParameterException":
		code = "MissingParameter"
	}
	return result{check.Failed, code, text}
}

// request has the fields of all SQS actions that the clients use.
type request struct {
	QueueName           string            `json:",omitempty"`
	QueueURL            string            `json:"QueueUrl,omitempty"`
	Attributes          map[string]string `json:",omitempty"`
	AttributeNames      []string          `json:",omitempty"`
	Entries             []entry           `json:",omitempty"`
	MaxNumberOfMessages int               `json:",omitempty"`
	WaitTimeSeconds     int               `json:",omitempty"`
	entry
}

// entry is an entry of a batch, or the fields that it shares with the action for a single message.
type entry struct {
	ID                string `json:"Id,omitempty"`
	MessageBody       string `json:",omitempty"`
	DelaySeconds      int    `json:",omitempty"`
	MessageGroupID    string `json:"MessageGroupId,omitempty"`
	DeduplicationID   string `json:"MessageDeduplicationId,omitempty"`
	ReceiptHandle     string `json:",omitempty"`
	VisibilityTimeout *int   `json:",omitempty"`
}

// response has the fields of all SQS responses that the clients read.
type response struct {
	Attributes map[string]string
	Messages   []struct {
		ID                  string `json:"MessageId"`
		ReceiptHandle, Body string
		Attributes          struct {
			Count int `json:"ApproximateReceiveCount,string"`
		}
	}
	Successful, Failed []struct {
		ID            string `json:"Id"`
		Code, Message string
		SenderFault   bool
	}
}

// sqs performs an action on a queue. It fails the run if the broker denies that a queue exists which must.
func (c *Client) sqs(action string, q *queue, req *request) (resp response, _ result) {
	if req.QueueName == "" {
		req.QueueURL = "http://weir/000000000000/" + q.Name
	}
	body, _ := json.Marshal(req) // strings and numbers cannot fail
	head := sqsRequest(action)
	existsSince := q.existsSince
	body, res := c.exchange(SQSPort, head, body, time.Duration(req.WaitTimeSeconds)*time.Second)
	if res.Outcome == check.OK && len(body) > 0 {
		if err := json.Unmarshal(body, &resp); err != nil {
			c.w.Fail("%s on %s: %w: %s", action, q.Name, err, body)
		}
	}
	return resp, c.excuseMissing(q, existsSince, res)
}

// excuseMissing turns the refusal for a queue that may not exist into a plain failure.
func (c *Client) excuseMissing(q *queue, existsSince int64, res result) result {
	if res.code != codeNoQueue || existsSince > 0 && q.existsSince == existsSince {
		return res
	}
	q.created = q.Name == Plain
	return notDone
}

// batch performs an action for one entry, or its batch form, and returns the result of each entry.
func (c *Client) batch(action string, q *queue, entries []entry) []result {
	if len(entries) == 1 && c.oneIn(2) {
		_, res := c.sqs(action, q, &request{entry: entries[0]})
		return []result{res}
	}
	for i := range entries {
		entries[i].ID = string(rune('0' + i))
	}
	existsSince := q.existsSince
	resp, whole := c.sqs(action+"Batch", q, &request{Entries: entries})
	if whole.Outcome != check.OK {
		return slices.Repeat([]result{whole}, len(entries))
	}
	results := slices.Repeat([]result{{check.Unknown, "missing", "the response lacks the entry"}}, len(entries))
	for n, r := range slices.Concat(resp.Successful, resp.Failed) {
		switch i := slices.IndexFunc(entries, func(e entry) bool { return e.ID == r.ID }); {
		case i < 0:
			c.w.Fail("%sBatch on %s: the response has the entry %q", action, q.Name, r.ID)
		case n < len(resp.Successful):
			results[i] = succeeded
		case r.SenderFault:
			results[i] = c.excuseMissing(q, existsSince, refused(r.Code, r.Message))
		default:
			results[i] = unknown
		}
	}
	return results
}

// mns sends a request whose body is one XML element.
func (c *Client) mns(method, target, element, content string) result {
	var body []byte
	if element != "" {
		body = []byte("<" + element + ` xmlns="http://mns.aliyuncs.com/doc/v1/">` + content + "</" + element + ">")
	}
	_, res := c.exchange(MNSPort, mnsRequest(method, target, body), body, 0)
	return res
}

// expect fails the run if a request was refused with another code than those allowed. It reports success.
func (c *Client) expect(what string, res result, allowed ...string) bool {
	if res.code != "" && !slices.Contains(allowed, res.code) {
		c.w.Fail("%s was refused by %s with %s: %s", what, c.addr, res.code, res.text)
	}
	return res.Outcome == check.OK
}
