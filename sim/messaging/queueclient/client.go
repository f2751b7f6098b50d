package queueclient

import (
	"cmp"
	"encoding/xml"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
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
	conn   *clientconn.Conn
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
	c.conn.HangUp()
	c.conn = nil
}

// leave hangs up, so that the next request goes to another broker.
func (c *Client) leave() {
	c.Close()
	c.broker++
}

func (c *Client) deadline() host.Time { return c.Host.Now().Add(c.Patience) }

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
	for until := c.deadline(); ; c.broker++ {
		brokers := c.w.Brokers()
		addr := brokers[c.broker%len(brokers)] + ":" + c.Login.port(port)
		if c.conn != nil && c.addr == addr {
			return true
		}
		c.Close()
		conn, err := clientconn.Dial(c.Host, c.Scope, addr, dialTimeout, c.deadline)
		if err == nil {
			conn.Sign = func(req *httpwire.Request, body []byte) { c.sign(port, req, body) }
			c.addr, c.conn = addr, conn
			return true
		}
		if c.Host.Now() >= until || c.Host.Sleep(c.Scope, redialPause) != nil {
			c.broker++
			return false
		}
	}
}

// outcome takes the response to an HTTP request, or nil, and the error code in it. After an unknown outcome, the client
// goes on to another broker.
func (c *Client) outcome(resp *httpwire.Response, code string) result {
	if resp == nil || resp.Close {
		c.Close()
	}
	switch {
	case resp == nil, resp.Status >= 500:
		c.broker++
		return unknown
	case resp.Status >= 300:
		return refused(cmp.Or(code, "malformed"), string(resp.Body))
	}
	return succeeded
}

// callSQS performs an action. queue is "" if the action has no QueueUrl.
func (c *Client) callSQS(action, queue string, req sqsconn.Request) (sqsconn.Response, result) {
	if !c.connect(SQSPort) {
		return sqsconn.Response{}, notDone
	}
	resp, err := sqsconn.Call(c.conn, action, queue, req)
	if err != nil && !errors.Is(err, clientconn.ErrUnserved) {
		c.w.Fail("%w", err)
	}
	return resp, c.outcome(resp.HTTP, resp.ErrorType)
}

// callMNS sends a request, and returns the body of its response if it has succeeded.
func (c *Client) callMNS(req httpwire.Request, body []byte, wait time.Duration) ([]byte, result) {
	if !c.connect(MNSPort) {
		return nil, notDone
	}
	resp, err := c.conn.Do(req, body, wait)
	if err != nil {
		return nil, c.outcome(nil, "")
	}
	if resp.Status < 300 {
		return resp.Body, c.outcome(resp, "")
	}
	var refusal struct{ Code string }
	_ = xml.Unmarshal(resp.Body, &refusal) // outcome reports a refusal without a code as malformed
	return nil, c.outcome(resp, refusal.Code)
}

// refused drops the namespace of a code. SQS has two names for some, and uses the older in batches.
func refused(code, text string) result {
	code = sqsconn.ErrorCode(code)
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

// sqs performs an action on a queue. It fails the run if the broker denies that a queue exists which must.
func (c *Client) sqs(action string, q *queue, req sqsconn.Request) (sqsconn.Response, result) {
	existsSince := q.existsSince
	resp, res := c.callSQS(action, q.Name, req)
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
func (c *Client) batch(action string, q *queue, entries []sqsconn.Request) []result {
	if len(entries) == 1 && c.oneIn(2) {
		_, res := c.sqs(action, q, entries[0])
		return []result{res}
	}
	for i := range entries {
		entries[i].ID = string(rune('0' + i))
	}
	existsSince := q.existsSince
	resp, whole := c.sqs(action+"Batch", q, sqsconn.Request{Entries: entries})
	if whole.Outcome != check.OK {
		return slices.Repeat([]result{whole}, len(entries))
	}
	results := slices.Repeat([]result{{check.Unknown, "missing", "the response lacks the entry"}}, len(entries))
	for n, r := range slices.Concat(resp.Successful, resp.Failed) {
		switch i := slices.IndexFunc(entries, func(e sqsconn.Request) bool { return e.ID == r.ID }); {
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
	_, res := c.callMNS(mnsRequest(method, target, body), body, 0)
	return res
}

// expect fails the run if a request was refused with another code than those allowed. It reports success.
func (c *Client) expect(what string, res result, allowed ...string) bool {
	if res.code != "" && !slices.Contains(allowed, res.code) {
		c.w.Fail("%s was refused by %s with %s: %s", what, c.addr, res.code, res.text)
	}
	return res.Outcome == check.OK
}
