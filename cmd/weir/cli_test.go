package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/kafkaops"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/node"
)

// cli runs commands with the same connection flags.
type cli struct {
	t     *testing.T
	flags []string
}

// freeAddr returns a loopback address that refuses connections until the test listens on it.
func freeAddr(t *testing.T) string {
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	return addr
}

func startCLI(t *testing.T) (cli, string) {
	n, _ := startMeteredNode(t, func(cfg *node.Config) { cfg.GroupInitialDelay = 0 })
	return cli{t, []string{"-b", freeAddr(t) + "," + n.Advertised()}}, n.Advertised()
}

func (c cli) try(input string, args ...string) (string, error) {
	var out strings.Builder
	cmd := rootCommand()
	cmd.SetIn(strings.NewReader(input))
	cmd.SetOut(&out)
	cmd.SetArgs(append(args, c.flags...))
	err := cmd.Execute()
	return out.String(), err
}

func (c cli) write(input string, args ...string) string {
	c.t.Helper()
	out, err := c.try(input, args...)
	require.NoError(c.t, err, "weir %v", args)
	return out
}

func (c cli) run(line string) string {
	c.t.Helper()
	return c.write("", strings.Fields(line)...)
}

func (c cli) fails(line, message string) {
	c.t.Helper()
	_, err := c.try("", strings.Fields(line)...)
	require.ErrorContains(c.t, err, message, "weir %s", line)
}

func TestProduceAndConsumeSelectAndFormatRecords(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := cli{t, []string{"-b", addr}}
	c.run("topic create t -p 2")
	c.write("a\t1\nb\t\n", "produce", "t", "-p", "0", "-K", `\t`, "-Z", "-H", "h=x", "--timestamp", "1000")
	c.write("3\n\xff\n", "produce", "t", "-p", "0", "-k", "c", "--timestamp", "2020-01-01T00:00:00Z")
	c.write("other\n", "produce", "t", "-p", "1")
	for args, want := range map[string]string{
		"-p 0 -K =":                          "a=1\nb=\nc=3\nc=\xff\n",
		"-p 0 --from 2 -c 1 -o":              "0:2\t3\n",
		"-p 0 --from -1":                     "\xff\n",
		"-p 0 --from 99":                     "",
		"-p 0 --from 2019-12-31 -f %o,":      "2,3,",
		"--from 1h":                          "other\n",
		"--latest":                           "",
		`-p 0 -c 1 -f %k|%d|%h{%k=%v}|%p:%o`: "a|1000|h=x|0:0",
		"-p 0 --from 1 -c 1 --json": `{"topic":"t","partition":0,"offset":1,"timestamp":1000,"key":"b","value":null,` +
			`"headers":[{"key":"h","value":"x"}]}` + "\n",
		"-p 0 --from 3 --json": `{"topic":"t","partition":0,"offset":3,"timestamp":1577836800000,"key":"c",` +
			`"value":null,"valueBase64":"/w==","headers":[]}` + "\n",
	} {
		require.Equal(t, want, c.run("consume t -e "+args), args)
	}
	c.fails("consume t -e -p 2", "has no partition 2")
	c.fails("consume t -e --from soon", "expected start, end")
}

func TestProduceStopsAtALineAboveTheTopicLimit(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := cli{t, []string{"-b", addr}}
	fits, large := strings.Repeat("x", 1048588-batchOverhead), strings.Repeat("x", 2<<20)
	_, err := c.try(fits+"\n"+large+"\nlater\n", "produce", "t")
	require.ErrorContains(t, err, "line 2 has 2097152 bytes")
	require.Equal(t, fits+"\n", c.run("consume t -e"))
	c.run("topic alter t -c max.message.bytes=3MiB")
	c.write(large, "produce", "t")
}

func TestConsumeExitPassesTransactionsAtTheEnd(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := cli{t, []string{"-b", addr}}
	c.write("plain\n", "produce", "t")
	begin := func(id string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		require.NoError(t, client.BeginTransaction())
		require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord(id)).FirstErr())
		return client
	}
	aborted := begin("aborted")
	begin("open")
	require.NoError(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
	require.NoError(t, aborted.BeginTransaction()) // its next record follows the abort marker
	require.NoError(t, aborted.ProduceSync(t.Context(), kgo.StringRecord("next")).FirstErr())

	require.Equal(t, "plain\naborted\nopen\nnext\n", c.run("consume t -e"))
	require.Equal(t, "plain\n", c.run("consume t -e --read-committed"), "the last stable offset follows an aborted record")
}

func TestConsumeExitFailsIfItCannotReachTheEnd(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(kgo.SeedBrokers(freeAddr(t)))
	require.NoError(t, err)
	defer client.Close()
	o := &consumeOptions{timeout: time.Millisecond}
	c := consumer{consumeOptions: o, topic: "t", client: client}
	ranges := map[int32]kafkaops.Range{3: {End: 1000}}
	c.end = &endTracker{ranges: ranges, joined: true, next: map[int32]int64{3: 10}}
	require.ErrorContains(t, c.run(t.Context()), "partition 3 is at offset 10 of 1000")
}

func TestGroupResetAndJSONListings(t *testing.T) {
	t.Parallel()
	c, addr := startCLI(t)
	require.JSONEq(t, "[]", c.run("topic list --json"), "the first address in --broker is down")
	c.flags = []string{"-b", addr}
	c.write("1\n2\n3\n", "produce", "t")
	c.fails("group reset g --to start", "name a topic")
	require.Equal(t, "1\n2\n3\n", c.run("consume t -e -g g"))
	require.JSONEq(t, `[{"topic":"t","partition":0,"previous":3,"offset":0}]`,
		c.run("group reset g --to start --dry-run --json"))
	require.Empty(t, c.run("consume t -e -g g"))
	c.run("group reset g --to -2")
	require.JSONEq(t, `{"name":"g","state":"Empty","protocol":"","members":0,"offsets":
		[{"topic":"t","partition":0,"committed":1,"highWatermark":3,"lag":2,"member":""}]}`, c.run("group describe g --json"))
	require.Equal(t, "2\n3\n", c.run("consume t -e -g g"))

	c.write("", "group", "reset", "\x1b[2Jevil", "--topic", "t", "--to", "end")
	require.Contains(t, c.run("group list"), `"\x1b[2Jevil"`)

	c.run("topic alter t --partitions 3 -c retention.ms=7d -c retention.bytes=1Gi")
	c.fails("topic alter t --partitions 2", "INVALID_PARTITIONS")
	var topic topicDescription
	require.NoError(t, json.Unmarshal([]byte(c.run("topic describe t --json")), &topic))
	require.Len(t, topic.Partitions, 3)
	require.Contains(t, topic.Configs, topicConfigRow{"retention.ms", "604800000", "dynamic_topic_config"})
	require.Contains(t, topic.Configs, topicConfigRow{"retention.bytes", "1073741824", "dynamic_topic_config"})
}

func TestUsersAndACLsOverTLSAndSASL(t *testing.T) {
	t.Parallel()
	files := tlstest.NewCA(t, "clients").Issue("127.0.0.1")
	password := func(text string) string {
		path := filepath.Join(t.TempDir(), "password")
		require.NoError(t, os.WriteFile(path, []byte(text+"\n"), 0o600))
		return path
	}
	var server serverConfig
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	server.flags(f)
	require.NoError(t, f.Parse([]string{
		"--listen", "127.0.0.1:0", "--tls-cert", files.Cert, "--tls-key", files.Key, "--acls=yes",
		"--acl-super-users", "User:admin", "--sasl-mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", password("first"),
		"--access-key-file", password(strings.Repeat("k", accessKeyRootMin)),
	}))
	require.NoError(t, server.load(f))
	dir := t.TempDir()
	n, _ := startMeteredNode(t, func(cfg *node.Config) {
		for _, section := range []configSection{&server.listeners, &server.acls} {
			require.NoError(t, section.apply(fixtureHost(t, dir, dir), &server, cfg))
		}
	})
	as := func(user, secret, mechanism string) cli {
		return cli{t, strings.Fields(fmt.Sprintf("-b %s --tls-ca %s --user %s --password-file %s --sasl-mechanism %s",
			n.Advertised(), files.CA, user, password(secret), mechanism))}
	}
	admin, alice := as("admin", "first", "scram-sha-256"), as("alice", "second", "scram-sha-512")
	admin.write("second\n", "user", "set", "alice")
	require.Contains(t, admin.run("user list"), "alice  SCRAM-SHA-256,SCRAM-SHA-512")
	alice.fails("topic create orders", "TOPIC_AUTHORIZATION_FAILED")
	admin.run("acl create --principal alice --operation create,write,read --topic ord --prefixed")
	alice.write("1\n", "produce", "orders")
	require.Equal(t, "1\n", as("alice", "second", "plain").run("consume orders -e"))
	admin.run("acl delete --principal alice --operation create,read --topic ord --prefixed")
	alice.fails("consume orders -e", "TOPIC_AUTHORIZATION_FAILED")
	require.JSONEq(t, `[{"principal":"User:alice","host":"*","permission":"ALLOW","operation":"WRITE",
		"resourceType":"TOPIC","patternType":"PREFIXED","name":"ord"}]`, admin.run("acl list --topic orders --json"))
	admin.fails("acl delete", "specify --principal")
	admin.fails("acl delete --principal alice --operation write --topic ord", "no such ACL")

	manageAccessKeys(t, admin, alice)
	admin.run("user delete alice")
	require.JSONEq(t, "[]", admin.run("user key list --json"))
	alice.fails("topic list", "check --user, the password")
	cli{t, []string{"-b", n.Advertised(), "--tls"}}.fails("topic list", "check --tls-ca")
	cli{t, []string{"-b", n.Advertised()}}.fails("topic list", "needs TLS (--tls)")
}

func TestSettingsAcceptCommonSpellings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "weir.yaml")
	require.NoError(t, os.WriteFile(file, []byte("wal_size: 0.5GiB\nauto-create-topics: no\nupload-age: 1d\n"), 0o600))
	var c serverConfig
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	c.flags(f)
	require.NoError(t, f.Parse([]string{"--config", file, "--memory", "512m"}))
	require.NoError(t, c.load(f))
	require.EqualValues(t, 512<<20, c.WALSize)
	require.EqualValues(t, 512<<20, c.Memory)
	require.Equal(t, "false", f.Lookup("auto-create-topics").Value.String())
	require.Equal(t, 24*time.Hour, c.UploadAge)
}
