package broker_test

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
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
)

// The ports of httpCluster.
const (
	sqsPort    = "9324"
	mnsPort    = "9424"
	signedPort = "9425" // MNS with a login
)

// httpCluster has a broker for each access key root. Clients that need no login are super users.
func httpCluster(t *testing.T, level metadata.Level, roots ...string) *cluster {
	r := newCluster(t, 0)
	for _, root := range roots {
		m := r.add()
		m.shape = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			at := func(port string) string { return fmt.Sprintf("b%d:%s", m.id, port) }
			c.Authorization, c.RequestMemory = enforcing, 8<<20
			c.Listeners.HTTP, c.Listeners.SASL.AccessKeyRoot = nethttp.Framing{}, root
			c.Listeners.SQS = []broker.Listener{{Listen: at(sqsPort)}}
			c.Listeners.MNS = []broker.Listener{{Listen: at(mnsPort)}, {
				Name: "SIGNED", Listen: at(signedPort), Security: broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}},
			}}
			return s
		}
		r.begin(m)
		r.serves(m)
	}
	require.NoError(t, r.w.Do(r.control, func(_ host.Host, sc *host.Scope) error { return r.up.Upgrade(sc, level) }))
	r.do(r.broker(1), func(c *wire) { c.must(c.h.Sleep(c.sc, 1e9)) })
	return r
}

// web is one HTTP connection.
type web struct {
	*wire
	in *bufio.Reader
}

// web returns a connection to another port of the same broker.
func (c *wire) web(port string) *web {
	w := &web{wire: c.another()}
	w.addr = c.addr[:strings.IndexByte(c.addr, ':')+1] + port
	w.connect()
	w.in = bufio.NewReader(w.conn)
	return w
}

func (w *web) write(text string) {
	_, err := w.conn.Write([]byte(text))
	w.must(err)
}

// head returns the head of a request. Each header ends in a line break.
func (w *web) head(line, headers string, length int) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %d\r\n\r\n", line, w.addr, headers, length)
}

// response returns the status and the body, joined by a space.
func (w *web) response() string {
	w.conn.SetDeadlines(w.h.Now()+wireWait, 0)
	resp, err := http.ReadResponse(w.in, nil)
	w.must(err)
	body, err := io.ReadAll(resp.Body)
	w.must(err)
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

func sqsTarget(action string) string { return "X-Amz-Target: AmazonSQS." + action + "\r\n" }

func (w *web) startSQS(action, body string) {
	w.write(w.head("POST /", sqsTarget(action), len(body)) + body)
}

func (w *web) sqs(action, body string) string {
	w.startSQS(action, body)
	return w.response()
}

// ok performs an action that must succeed.
func (w *web) ok(action, body string) string {
	w.t.Helper()
	got, succeeded := strings.CutPrefix(w.sqs(action, body), "200 ")
	assert.True(w.t, succeeded, "%s: %.500s", action, got)
	return got
}

type sqsMessage struct {
	Body, ReceiptHandle string
	Attributes          map[string]string
}

// receive takes the further parameters of a ReceiveMessage, each after a comma.
func (w *web) receive(queue, parameters string) []sqsMessage {
	w.t.Helper()
	var got struct{ Messages []sqsMessage }
	w.must(json.Unmarshal([]byte(w.ok("ReceiveMessage", `{"QueueUrl":"`+queue+`"`+parameters+`}`)), &got))
	return got.Messages
}

func (w *web) mns(line, body string) string {
	w.write(w.head(line, "", len(body)) + body)
	return w.response()
}

type accessKey struct{ id, secret string }

// signed sends an MNS request without a body.
func (w *web) signed(key accessKey, line string) string {
	method, target, _ := strings.Cut(line, " ")
	date := w.h.Wall().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte(key.secret))
	mac.Write([]byte(method + "\n\n\n" + date + "\n" + target))
	signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
	w.write(w.head(line, "Date: "+date+"\r\nAuthorization: MNS "+key.id+":"+signature+"\r\n", 0))
	return w.response()
}

// createKey gives the user a password and an access key, or returns why not.
func (c *wire) createKey(user string) (key accessKey, refusal string) {
	req := &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{scramUpsertion(c, user, "pw"), {Name: user}},
	}
	req.Upsertions[1].UnknownTags.Set(broker.AccessKeyTag, nil)
	result := ask[*kmsg.AlterUserSCRAMCredentialsResponse](c, req).Results[0]
	if result.ErrorCode != 0 {
		return key, *result.ErrorMessage
	}
	result.UnknownTags.Each(func(_ uint32, value []byte) { key.id, key.secret, _ = strings.Cut(string(value), " ") })
	return key, ""
}
