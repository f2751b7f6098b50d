//go:build integration

package rocketmq

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// patience bounds every wait, far above what a healthy run needs.
const patience = 3 * time.Minute

var program string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &program, m.Run)) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server is a weir process with what the programs in testdata expect.
type server struct {
	*standalone.Server
	t   *testing.T
	ca  string // of a secure server
	key struct {
		ID     string `json:"accessKeyId"`
		Secret string `json:"secretAccessKey"`
	}
}

// startServer starts weir. A secure one requires TLS and signatures of RocketMQ's clients.
func startServer(t *testing.T, secure bool) *server {
	t.Parallel()
	s := &server{t: t}
	flags := []string{"--rocketmq-listen", "127.0.0.1:0"}
	if secure {
		files, root := tlstest.NewCA(t, "ca").Issue("weir"), filepath.Join(t.TempDir(), "root")
		check(t, os.WriteFile(root, []byte(strings.Repeat("k", 32)), 0o600))
		flags[1] += "?protocol=SASL_SSL&cert=" + files.Cert + "&key=" + files.Key
		flags, s.ca = append(flags, "--access-key-file", root), files.CA
		flags = append(flags, "--remoting-listen", "127.0.0.1:0?protocol=SASL_PLAINTEXT")
	}
	s.Server = standalone.Start(t, program, flags...)
	s.Weir("one\n\xff\n", "produce", "orders")
	s.limitRetries("failing")
	s.key.ID, s.key.Secret = "any", "any"
	if secure {
		s.Weir("password\n", "user", "set", "alice")
		check(t, json.Unmarshal([]byte(s.Weir("", "user", "key", "create", "alice", "--json")), &s.key))
	}
	return s
}

func (s *server) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.Kafka))...)
	check(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// limitRetries gives a group two attempts, a second apart.
func (s *server) limitRetries(group string) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.delivery.count.limit", Value: new("2")}, {Name: "share.record.lock.duration.ms", Value: new("1000")},
		},
	}}
	response, err := request.RequestWith(s.t.Context(), s.client())
	check(s.t, err)
	if response.Resources[0].ErrorCode != 0 {
		s.t.Fatalf("%+v", response)
	}
}

// walk runs a program that takes the endpoint and the key after its arguments. With a wrong secret it must fail.
// Afterwards a Kafka client must find its dead letter.
func (s *server) walk(program string, args ...string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	run := func(secret string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, program, append(args, s.Addr("rocketmq"), s.key.ID, secret)...)
		cmd.Env = append(os.Environ(), "PYTHONPATH=../../../bin/python-rocketmq", "HOME="+s.t.TempDir(), "no_proxy=127.0.0.1",
			"GRPC_DEFAULT_SSL_ROOTS_FILE_PATH="+s.ca)
		return cmd.CombinedOutput()
	}
	if out, err := run(s.key.Secret); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
	records := s.client(kgo.ConsumeTopics(".DLQ.failing")).PollFetches(ctx).Records()
	if len(records) != 1 || string(records[0].Key) != "g" || string(records[0].Value) != "1" ||
		!slices.ContainsFunc(records[0].Headers, func(h kgo.RecordHeader) bool { return h.Key == "weir.rocketmq.id" }) {
		s.t.Fatalf("the dead letters are %+v", records)
	}
	if out := s.Weir("", "group", "describe", "failing"); !strings.Contains(out, "protocol rocketmq-grpc") {
		s.t.Fatalf("the group is described as:\n%s", out)
	}
	requireMatch(s.t, "failing +Unknown +rocketmq-grpc", s.Weir("", "group", "list"))
	s.Weir("", "group", "reset", "failing", "--to", "earliest")
	if s.ca == "" {
		return
	}
	// Python's client does not pass the reason on.
	if out, err := run("wrong"); err == nil || !strings.Contains(s.Log.All(), "the signature does not match") {
		s.t.Fatalf("with a wrong secret: %v\n%s", err, out)
	}
}

func TestPython(t *testing.T) {
	t.Run("open", func(t *testing.T) { startServer(t, false).walk("python3", "testdata/walk.py", "plain") })
	t.Run("secure", func(t *testing.T) { startServer(t, true).walk("python3", "testdata/walk.py", "tls") })
}

func TestARemotingClientIsToldWhy(t *testing.T) {
	s := startServer(t, false)
	conn, err := net.Dial("tcp", s.Addr("rocketmq"))
	check(t, err)
	const routeRequest = "\x00\x00\x00\x1b\x00\x00\x00\x17" + `{"code":105,"opaque":7}`
	_, err = conn.Write([]byte(routeRequest))
	check(t, err)
	response, err := bufio.NewReader(conn).ReadBytes('}')
	check(t, err)
	check(t, conn.Close())
	check(t, s.Stop(patience))
	const reason = "does not serve the remoting protocol"
	if !regexp.MustCompile(`"opaque":7.*`+reason).Match(response) || !strings.Contains(s.Log.All(), reason) {
		t.Fatalf("the response %q and the log must both name the remoting protocol", response)
	}
}
