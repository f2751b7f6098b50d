package testrig

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore"
)

// NewHTTPCluster has a broker for each access key root. Clients that need no login are super users.
func NewHTTPCluster(t *testing.T, roots ...string) *Cluster {
	r := NewCluster(t, 0)
	for _, root := range roots {
		m := r.Add()
		m.Configure = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			at := func(port string) string { return fmt.Sprintf("b%d:%s", m.ID, port) }
			c.Authorization, c.RequestMemory = Enforcing, 8<<20
			c.Listeners.HTTP, c.Listeners.SASL.AccessKeyRoot = nethttp.Framing{}, root
			c.Listeners.SQS = []broker.Listener{{Listen: at(SQSPort)}}
			c.Listeners.MNS = []broker.Listener{{Listen: at(MNSPort)}, {
				Name: "SIGNED", Listen: at(SignedMNSPort), Security: broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}},
			}}
			return s
		}
		r.Start(m)
		r.AwaitServing(m)
	}
	r.Do(r.Broker(1), func(c *Client) { c.Must(c.Host.Sleep(c.Scope, 1e9)) })
	return r
}

// HTTPClient is one HTTP connection.
type HTTPClient struct {
	*Client
	In *bufio.Reader
}

// HTTP returns a connection to another port of the same broker.
func (c *Client) HTTP(port string) *HTTPClient {
	w := &HTTPClient{Client: c.Dial(port)}
	w.In = bufio.NewReader(w.Conn)
	return w
}

func (w *HTTPClient) Write(text string) {
	_, err := w.Conn.Write([]byte(text))
	w.Must(err)
}

// Head returns the head of a request. Each header ends in a line break.
func (w *HTTPClient) Head(line, headers string, length int) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %d\r\n\r\n", line, w.Addr, headers, length)
}

// Response returns the status and the body, joined by a space.
func (w *HTTPClient) Response() string {
	w.Conn.SetDeadlines(w.Host.Now()+ResponseTimeout, 0)
	resp, err := http.ReadResponse(w.In, nil)
	w.Must(err)
	body, err := io.ReadAll(resp.Body)
	w.Must(err)
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

func SQSTarget(action string) string { return "X-Amz-Target: AmazonSQS." + action + "\r\n" }

func (w *HTTPClient) StartSQS(action, body string) {
	w.Write(w.Head("POST /", SQSTarget(action), len(body)) + body)
}

func (w *HTTPClient) SQS(action, body string) string {
	w.StartSQS(action, body)
	return w.Response()
}

// OK performs an action that must succeed.
func (w *HTTPClient) OK(action, body string) string {
	w.T.Helper()
	got, succeeded := strings.CutPrefix(w.SQS(action, body), "200 ")
	assert.True(w.T, succeeded, "%s: %.500s", action, got)
	return got
}

type SQSMessage struct {
	Body, ReceiptHandle string
	Attributes          map[string]string
}

// Receive takes the further parameters of a ReceiveMessage, each after a comma.
func (w *HTTPClient) Receive(queue, parameters string) []SQSMessage {
	w.T.Helper()
	var got struct{ Messages []SQSMessage }
	w.Must(json.Unmarshal([]byte(w.OK("ReceiveMessage", `{"QueueUrl":"`+queue+`"`+parameters+`}`)), &got))
	return got.Messages
}

func (w *HTTPClient) MNS(line, body string) string {
	w.Write(w.Head(line, "", len(body)) + body)
	return w.Response()
}

// Signed sends an MNS request without a body.
func (w *HTTPClient) Signed(key AccessKey, line string) string {
	method, target, _ := strings.Cut(line, " ")
	date := w.Host.Wall().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte(key.Secret))
	mac.Write([]byte(method + "\n\n\n" + date + "\n" + target))
	signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
	w.Write(w.Head(line, "Date: "+date+"\r\nAuthorization: MNS "+key.ID+":"+signature+"\r\n", 0))
	return w.Response()
}

const (
	CreateJobs = `{"QueueName":"jobs"}`
	SendJob    = `{"QueueUrl":"jobs","MessageBody":"work"}`
	PollJobs   = `{"QueueUrl":"jobs","WaitTimeSeconds":20}`
)
