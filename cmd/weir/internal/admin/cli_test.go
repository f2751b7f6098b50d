package admin

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

func TestProduceAndConsumeSelectAndFormatRecords(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Run("topic create t -p 2")
	c.Write("a\t1\nb\t\n", "produce", "t", "-p", "0", "-K", `\t`, "-Z", "-H", "h=x", "--timestamp", "1000")
	c.Write("3\n\xff\n", "produce", "t", "-p", "0", "-k", "c", "--timestamp", "2020-01-01T00:00:00Z")
	c.Write("other\n", "produce", "t", "-p", "1")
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
		require.Equal(t, want, c.Run("consume t -e "+args), args)
	}
	c.Fails("consume t -e -p 2", "has no partition 2")
	c.Fails("consume t -e --from soon", "expected start, end")
}

func TestProduceStopsAtALineAboveTheTopicLimit(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	fits, large := strings.Repeat("x", 1048588-batchOverhead), strings.Repeat("x", 2<<20)
	_, err := c.Try(fits+"\n"+large+"\nlater\n", "produce", "t")
	require.ErrorContains(t, err, "line 2 has 2097152 bytes")
	require.Equal(t, fits+"\n", c.Run("consume t -e"))
	c.Run("topic alter t -c max.message.bytes=3MiB")
	c.Write(large, "produce", "t")
}

func TestConsumeExitPassesTransactionsAtTheEnd(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Write("plain\n", "produce", "t")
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

	require.Equal(t, "plain\naborted\nopen\nnext\n", c.Run("consume t -e"))
	require.Equal(t, "plain\n", c.Run("consume t -e --read-committed"), "the last stable offset follows an aborted record")
}

func TestConsumeExitFailsIfItCannotReachTheEnd(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(kgo.SeedBrokers(clitest.FreeAddr(t)))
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
	require.JSONEq(t, "[]", c.Run("topic list --json"), "the first address in --broker is down")
	c = newCLI(t, "-b", addr)
	c.Write("1\n2\n3\n", "produce", "t")
	c.Fails("group reset g --to start", "name a topic")
	require.Equal(t, "1\n2\n3\n", c.Run("consume t -e -g g"))
	require.JSONEq(t, `[{"topic":"t","partition":0,"previous":3,"offset":0}]`,
		c.Run("group reset g --to start --dry-run --json"))
	require.Empty(t, c.Run("consume t -e -g g"))
	c.Run("group reset g --to -2")
	require.JSONEq(t, `{"name":"g","state":"Empty","protocol":"","members":0,"lag":2,"offsets":
		[{"topic":"t","partition":0,"committed":1,"highWatermark":3,"lag":2,"member":"","oldestUnread":"TIME"}]}`,
		withoutTimes(c.Run("group describe g --json")))
	require.Equal(t, "2\n3\n", c.Run("consume t -e -g g"))

	c.Write("", "group", "reset", "\x1b[2Jevil", "--topic", "t", "--to", "end", "--create")
	require.Contains(t, c.Run("group list"), `"\x1b[2Jevil"`)

	c.Run("topic alter t --partitions 3 -c retention.ms=7d -c retention.bytes=1Gi")
	c.Fails("topic alter t --partitions 2", "INVALID_PARTITIONS")
	var topic topicDescription
	require.NoError(t, json.Unmarshal([]byte(c.Run("topic describe t --json")), &topic))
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
	args := []string{
		"--listen", "127.0.0.1:0", "--tls-cert", files.Cert, "--tls-key", files.Key, "--acls=yes",
		"--acl-super-users", "User:admin", "--sasl-mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", password("first"),
		"--access-key-file", password(strings.Repeat("k", 32)),
	}
	dir := t.TempDir()
	n := clitest.StartNode(t, func(cfg *node.Config) {
		require.NoError(t, server.ApplyClientSettings(clitest.Host(t, dir, dir), args, cfg))
	})
	as := func(user, secret, mechanism string) clitest.CLI {
		return newCLI(t, strings.Fields(fmt.Sprintf("-b %s --tls-ca %s --user %s --password-file %s --sasl-mechanism %s",
			n.Advertised(), files.CA, user, password(secret), mechanism))...)
	}
	admin, alice := as("admin", "first", "scram-sha-256"), as("alice", "second", "scram-sha-512")
	admin.Write("second\n", "user", "set", "alice")
	require.Contains(t, admin.Run("user list"), "alice  SCRAM-SHA-256,SCRAM-SHA-512")
	alice.Fails("topic create orders", "TOPIC_AUTHORIZATION_FAILED")
	admin.Run("acl create --principal alice --operation create,write,read --topic ord --prefixed")
	alice.Write("1\n", "produce", "orders")
	require.Equal(t, "1\n", as("alice", "second", "plain").Run("consume orders -e"))
	admin.Run("acl delete --principal alice --operation create,read --topic ord --prefixed")
	alice.Fails("consume orders -e", "TOPIC_AUTHORIZATION_FAILED")
	require.JSONEq(t, `[{"principal":"User:alice","host":"*","permission":"ALLOW","operation":"WRITE",
		"resourceType":"TOPIC","patternType":"PREFIXED","name":"ord"}]`, admin.Run("acl list --topic orders --json"))
	admin.Fails("acl delete", "specify --principal")
	admin.Fails("acl delete --principal alice --operation write --topic ord", "no such ACL")

	manageAccessKeys(t, admin, alice)
	admin.Run("user delete alice")
	require.JSONEq(t, "[]", admin.Run("user key list --json"))
	alice.Fails("topic list", "check --user, the password")
	newCLI(t, "-b", n.Advertised(), "--tls").Fails("topic list", "check --tls-ca")
	newCLI(t, "-b", n.Advertised()).Fails("topic list", "needs TLS (--tls)")
}

func TestCommandsEscapeNamesButNotPipedRecords(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	const name = "a\x1b[2J\u009bb"
	c.Write(name+"\n", "produce", "t", "-H", name+"="+name)
	require.Equal(t, name+"\n", c.Run("consume t -e -g "+name))
	for _, line := range []string{
		"consume t -e --json", "group list --json", "group describe " + name, "group describe --json " + name,
		"group delete " + name,
	} {
		require.Regexp(t, `^[ -~\n]*\\u009bb[ -~\n]*$`, c.Run(line), line)
	}
}
