//go:build integration

package amqp

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// patience bounds every wait, far above what a healthy run needs.
const patience = time.Minute

var (
	program string
	peer    = flag.String("peer", "", "host:port of an empty RabbitMQ, to compare its behavior")
)

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &program, m.Run)) }

type server struct{ *standalone.Server }

func startServer(t *testing.T, options string, args ...string) *server {
	return &server{standalone.Start(t, program, append(args, "--amqp-listen", "127.0.0.1:0"+options)...)}
}

func (s *server) url(user string) string { return "amqp://" + user + ":guest@" + s.Addr("amqp") + "/" }

// startServerOrPeer returns a URL.
func startServerOrPeer(t *testing.T) string {
	t.Parallel()
	if *peer != "" {
		return "amqp://guest:guest@" + *peer + "/"
	}
	return startServer(t, "").url("guest")
}

func (s *server) weir(stdin, args string) string { return s.Weir(stdin, strings.Fields(args)...) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// equal compares how values print.
func equal(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Fatalf("got %.900q, want %.900q", text, want)
	}
}

// codeOf returns 0 for no error.
func codeOf(err error) int {
	if refusal, ok := errors.AsType[*amqp.Error](err); ok {
		return refusal.Code
	}
	if err != nil {
		return -1
	}
	return 0
}

func next[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
	return v
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestPika(t *testing.T) {
	equal(t, "unroutable\nb'21' {'n': 7, 's': 'text'}\nb'42' id-1\n404", standalone.Run(t, "", "python3", "testdata/rpc.py",
		startServerOrPeer(t)))
}

const celeryTasks = "sum 5\nretries 2\nlate True True"

func TestCeleryWithQuorumQueues(t *testing.T) {
	equal(t, celeryTasks, standalone.Run(t, "", "python3", "testdata/tasks.py", startServerOrPeer(t), "quorum"))
}

// TestCelery runs as a tenant, because the names of its control queues are no topic names.
func TestCelery(t *testing.T) {
	t.Parallel()
	equal(t, celeryTasks+"\nping [{'w@test': {'ok': 'pong'}}]\nrevoked TaskRevokedError\nevents True\n"+
		"restarted 7 True\npurged 6", standalone.Run(t, "", "python3", "testdata/tasks.py", startTenants(t).url("red"), "defaults"))
}

// startTenants has the tenants red and blue, each with a user of its name.
func startTenants(t *testing.T) *server {
	const login = "?protocol=SASL_PLAINTEXT&mechanisms=PLAIN"
	s := startServer(t, login, "--acls", "--acl-super-users", "User:ANONYMOUS",
		"--listener", "LOGIN://127.0.0.1:0"+login, "--amqp-management-listen", "127.0.0.1:0"+login)
	for _, name := range []string{"red", "blue"} {
		s.weir("", "tenant create "+name)
		s.weir("", "tenant add-user "+name+" "+name)
		s.weir("guest\n", "user set "+name)
	}
	return s
}

func TestTenantsUseTheSameNames(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	t.Run("together", func(t *testing.T) {
		for _, name := range []string{"red", "blue"} {
			testBehavior(t, s.url(name))
		}
	})
	dead := s.weir("", "consume ns.red.grave -e --json")
	equal(t, "true false", strings.Contains(dead, "weir.queue.source"), strings.Contains(dead, `red.brief`))
	s.weir("", "tenant alter blue --max-connections 1")
	eventually(t, "blue's one connection is free", func() bool {
		_, err := amqp.Dial(s.url("blue") + "blue")
		return err == nil
	})
	_, beyondLimit := amqp.Dial(s.url("blue"))
	_, neighbor := amqp.Dial(s.url("red") + "blue")
	equal(t, "530 530", codeOf(beyondLimit), codeOf(neighbor))
}

func TestAKillKeepsMessagesAndEndsExclusiveQueues(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	c := dial(t, s.url("guest"))
	c.declare("jobs", nil)
	c.bind("jobs", "amq.topic", "job.#")
	_, err := c.QueueDeclare("private", false, false, true, false, nil)
	check(t, err)
	c.publish("amq.topic", "job.a", "done", "kept")
	check(t, c.get("jobs").Ack(false))
	equal(t, "1", c.ready("jobs"))
	check(t, c.Flow(true)) // which waits until the acknowledgement is durable
	s.Kill()
	s.StartAgain()
	eventually(t, "the exclusive queue is gone", func() bool {
		return !strings.Contains(s.weir("", "topic list"), "private")
	})
	c = dial(t, s.url("guest"))
	c.publish("amq.topic", "job.b", "new")
	equal(t, "[kept new]", c.drain("jobs"))
}

func TestKafkaSharesTheRecords(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.weir("", "topic create events --partitions 1")
	s.weir("from Kafka\n", "produce events -k key")
	c := dial(t, s.url("guest"))
	c.declare("events", nil)
	c.bind("events", "amq.fanout", "")
	c.publish("amq.fanout", "a.b", "from AMQP")
	first := c.get("events")
	equal(t, "from Kafka events 2", string(first.Body), first.RoutingKey, first.DeliveryMode)
	equal(t, "[from AMQP]", c.drain("events"))
	_, err := c.QueueDelete("events", false, false, false)
	equal(t, "406", codeOf(err))
	equal(t, "key=from Kafka\na.b=from AMQP", s.weir("", "consume events -e -K ="))
}

func TestLoginOverTLS(t *testing.T) {
	t.Parallel()
	files := tlstest.NewCA(t, "test").Issue("broker")
	s := startServer(t, "?protocol=SASL_SSL&mechanisms=PLAIN&cert="+files.Cert+"&key="+files.Key,
		"--acls", "--acl-super-users", "User:ANONYMOUS;User:ann")
	s.weir("secret\n", "user set ann")
	s.weir("secret\n", "user set bob")
	authority, err := os.ReadFile(files.CA)
	check(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	for login, want := range map[string]string{
		"ann:wrong@%s/": "403", "ann:secret@%s/other": "530", "ann:secret@%s/": "0 0", "bob:secret@%s/": "0 403",
	} {
		conn, err := amqp.DialTLS("amqps://"+fmt.Sprintf(login, s.Addr("amqp")), config)
		if err != nil {
			equal(t, want, codeOf(err))
			continue
		}
		_, refused := open(t, conn).QueueDeclare("q", true, false, false, false, nil)
		equal(t, want, 0, codeOf(refused))
		check(t, conn.Close())
	}
}

func TestMalformedInputDisturbsNobody(t *testing.T) {
	t.Parallel()
	s := startServer(t, "", "--memory", "1GiB", "--wal-size", "128MiB") // for the largest body
	c := dial(t, s.url("guest"))
	c.declare("q", nil)
	const header = "AMQP\x00\x00\x09\x01"
	for input, want := range map[string]string{
		"GET / HTTP/1.1\r\n\r\n":                          header,
		"AMQP\x03\x01\x00\x00":                            header,
		header + "\x01\x00\x00\xff\xff\xff\xff":           "FRAME_ERROR",
		header + "\x01\x00\x00\x00\x00\x00\x01\x00\x00":   "FRAME_ERROR",
		header + "\x01\x00\x00\x00\x00\x00\x01\x00\xce":   "COMMAND_INVALID",
		header + "\x03\x00\x05\x00\x00\x00\x01\x00\xce..": "COMMAND_INVALID",
	} {
		conn, err := net.Dial("tcp", s.Addr("amqp"))
		check(t, err)
		check(t, conn.SetDeadline(time.Now().Add(patience)))
		_, err = conn.Write([]byte(input))
		check(t, err)
		if got, _ := io.ReadAll(conn); !strings.Contains(string(got), want) { // a reset may follow
			t.Errorf("%q got %q, want %q", input, got, want)
		}
		check(t, conn.Close())
	}
	c.publish("", "q", strings.Repeat("x", 16<<20))
	equal(t, "16777216", len(c.get("q").Body))
	check(t, c.ExchangeDeclare("x", "x-delayed-message", true, false, false, false,
		amqp.Table{"x-delayed-type": "fanout"}))
	c.bind("q", "x", "")
	c.publishWith("x", "", strings.Repeat("x", 16<<20), amqp.Table{"x-delay": 1})
	equal(t, "16777216", len(c.get("q").Body))
	for name, do := range map[string]func(client) error{
		"406 size": func(c client) error { return c.send("", "q", amqp.Publishing{Body: make([]byte, 16<<20+1)}) },
		"406 CC": func(c client) error {
			return c.send("", "q", amqp.Publishing{Headers: amqp.Table{"CC": make([]any, 1025)}})
		},
		"406 length": func(c client) error { return c.tryDeclare("limited", amqp.Table{"x-max-length": -1}) },
		"406 BCC":    func(c client) error { return c.send("", "q", amqp.Publishing{Headers: amqp.Table{"BCC": 0}}) },
		"406 plugin": func(c client) error { return c.declareExchange("x", "x-random") },
		"540 flow":   func(c client) error { return c.Flow(false) },
	} {
		equal(t, name, codeOf(do(dial(t, s.url("guest")))), name[4:])
	}
}
