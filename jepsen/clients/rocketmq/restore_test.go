//go:build integration

package rocketmq

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/remoting"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// call makes a remoting request about queue 0 of "orders" and the group "g". more has names and values in turn.
func (s *server) call(code int, body string, more ...string) *remoting.Frame {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	c, err := remoting.Dial(ctx, s.Addr("remoting"))
	check(s.t, err)
	fields := remoting.Fields{"topic": "orders", "queueId": "0", "consumerGroup": "g"}
	for pair := range slices.Chunk(more, 2) {
		fields[pair[0]] = pair[1]
	}
	f, err := c.Call(code, fields, []byte(body))
	check(s.t, err)
	return f
}

// prepare sends a half message, and returns what ends its transaction.
func (s *server) prepare(id string) func(outcome string) {
	sent := s.call(remoting.SendMessage, id, "properties", "TRAN_MSG\x01true\x02PGROUP\x01shop\x02UNIQ_KEY\x01"+id)
	position, err := strconv.ParseInt(sent.Fields["msgId"][16:], 16, 64)
	check(s.t, err)
	return func(outcome string) {
		s.call(remoting.EndTransaction, "", "commitLogOffset", fmt.Sprint(position), "msgId", id, "commitOrRollback", outcome)
	}
}

func requireMatch(t *testing.T, pattern string, got any) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(fmt.Sprintf("%s", got)) {
		t.Fatalf("expected %s in:\n%s", pattern, got)
	}
}

func TestARestoreKeepsRemotingGroupsAndTransactions(t *testing.T) {
	t.Parallel()
	const commit, rollback = "8", "12"
	const lock = `{"consumerGroup":"g","clientId":"owner","mqSet":[{"topic":"orders"}]}`
	store := filepath.Join(t.TempDir(), "store.yaml")
	check(t, os.WriteFile(store, fmt.Appendf(nil, "type: FILESYSTEM\nconfig: {directory: %q}", t.TempDir()), 0o600))
	s := &server{t: t}
	s.Server = standalone.Start(t, program, "--remoting-listen", "127.0.0.1:0", "--objstore-config", store)
	s.call(remoting.GetRouteInfoByTopic, "")
	kept, dropped, open := s.prepare("kept"), s.prepare("dropped"), s.prepare("open")
	kept(commit)
	dropped(rollback)
	s.call(remoting.LockBatchMQ, lock)
	s.call(remoting.UpdateConsumerOffset, "", "commitOffset", "1")
	s.call(remoting.ConsumerSendMsgBack, "", "group", "g", "originTopic", "orders", "offset", "0", "delayLevel", "1")
	check(t, s.Stop(patience))

	standalone.Run(t, "", program, "fsck", "--data", s.Data, "--objstore-config", store)
	check(t, os.RemoveAll(s.Data))
	standalone.Run(t, "", program, "restore", "--confirm-stopped", "--data", s.Data, "--objstore-config", store)
	s.StartAgain()

	requireMatch(t, "^1$", s.call(remoting.QueryConsumerOffset, "").Fields["offset"])
	offsets, err := kadm.NewClient(s.client()).FetchOffsets(t.Context(), "g")
	check(t, err)
	requireMatch(t, "^weir.remoting:owner$", offsets["orders"][0].Metadata)
	kept(commit)
	dropped(commit)
	open(commit)
	requireMatch(t, `^\[kept`, s.pull("orders", "0"))
	requireMatch(t, `^\[open]$`, s.pull("orders", "1"))
	requireMatch(t, `^\[kept`, s.pull("%RETRY%g", "0"))
}

func (s *server) pull(topic, offset string) [][]byte {
	return s.call(remoting.PullMessage, "", "topic", topic, "queueOffset", offset, "maxMsgNums", "32", "sysFlag", "6",
		"suspendTimeoutMillis", "20000").Bodies()
}

func TestMetricsCountRemoting(t *testing.T) {
	t.Parallel()
	addr, err := launch.FreeAddr()
	check(t, err)
	s := &server{t: t, Server: standalone.Start(t, program, "--remoting-listen", "127.0.0.1:0", "--http", addr)}
	s.call(remoting.GetRouteInfoByTopic, "")
	s.call(remoting.SendMessage, "one")
	s.pull("orders", "0")
	s.call(remoting.SendMessage, "two")
	response, err := http.Get("http://" + addr + "/metrics")
	check(t, err)
	metrics, err := io.ReadAll(response.Body)
	check(t, err)
	check(t, response.Body.Close())
	for metric, want := range map[string]int{
		"requests_total": 4, "errors_total": 0, `messages_total.*"in"`: 2, `messages_total.*"out"`: 1,
	} {
		requireMatch(t, fmt.Sprintf(`weir_listener_%s.*protocol="remoting"} %d\n`, metric, want), metrics)
	}
}
