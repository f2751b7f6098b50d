//go:build integration

package tenants

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// countedConn counts the bytes that a client hands to its socket.
type countedConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.sent.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// send writes a record as a user, and returns the bytes of all its requests.
func (s *server) send(user string, bytes int) int64 {
	var sent atomic.Int64
	client := s.kafkaClient(user, kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return countedConn{conn, &sent}, nil
		}))
	check(s.t, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, bytes)}).FirstErr())
	client.Close()
	return sent.Load()
}

// billedIn returns the bytes from a tenant's clients that weir bill charges for.
func (s *server) billedIn(tenant string) int64 {
	prices := filepath.Join(s.t.TempDir(), "prices.yaml")
	check(s.t, os.WriteFile(prices, []byte(s.weir("admin", "bill prices")), 0o600))
	var bill struct {
		Total struct {
			BytesIn int64 `json:"bytes_in"`
		} `json:"total"`
	}
	out := s.weir("admin", "bill --json --from 2020-01 --prices "+prices+" --tenant "+tenant)
	check(s.t, json.Unmarshal([]byte(out), &bill))
	return bill.Total.BytesIn
}

func TestAStopKeepsUsageAndAKillAddsNone(t *testing.T) {
	const first, second = 500_000, 100_000
	s := startTenants(t, "mqtt")
	sent := s.send("team", first)
	check(t, s.Signal(syscall.SIGTERM))
	s.Wait()
	s.StartAgain()
	stopped := s.billedIn("team")
	if stopped < first || stopped > sent {
		t.Fatalf("after a stop, %d bytes are billed for a record of %d, and %d were sent", stopped, first, sent)
	}
	sent += s.send("team", second)
	s.Kill()
	s.StartAgain()
	if killed := s.billedIn("team"); killed < stopped || killed > sent {
		t.Fatalf("after a kill, %d bytes are billed; %d were before, and %d were sent", killed, stopped, sent)
	}
	if idle := s.billedIn("team-b"); idle != 0 {
		t.Fatalf("%d bytes are billed to a tenant that sent none", idle)
	}
}

// A restore after a crash ends every partition with a gap, which no record need follow.
func TestABillAfterARestore(t *testing.T) {
	s := startTenants(t, "mqtt")
	s.send("team", 1000)
	check(t, s.Signal(syscall.SIGTERM))
	s.Wait()
	s.StartAgain()
	want := s.billedIn("team")
	s.Kill()
	data, store := s.Data, filepath.Join(t.TempDir(), "store")
	check(t, os.Rename(filepath.Join(data, "store"), store))
	check(t, os.RemoveAll(data))
	check(t, os.Mkdir(data, 0o700))
	check(t, os.Rename(store, filepath.Join(data, "store")))
	report, err := exec.CommandContext(t.Context(), program, "restore", "--data", data).CombinedOutput()
	if err != nil || !strings.Contains(string(report), "may be missing") {
		t.Fatalf("weir restore: %v\n%s", err, report)
	}
	s.StartAgain()
	if got := s.billedIn("team"); got != want || got == 0 {
		t.Fatalf("%d bytes are billed after the restore, and %d were before", got, want)
	}
}
