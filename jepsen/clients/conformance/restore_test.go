//go:build integration && kafka

package conformance

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

// restorableServer is a standalone server on a volume WAL, with a store that outlives its data directory. Its
// faultyCluster has no nodes, only the clients and the application.
type restorableServer struct {
	*faultyCluster
	server    launch.Server
	addr      string
	dataFlags []string
}

func startRestorableServer(t *testing.T) *restorableServer {
	ctx, cancel := context.WithTimeout(t.Context(), 8*timeout)
	t.Cleanup(cancel)
	s := &restorableServer{faultyCluster: &faultyCluster{t: t, ctx: ctx}, addr: freeAddr(t)}
	s.dataFlags = []string{"--data", t.TempDir()}
	s.start()
	stopWithTest(t, &s.server)
	t.Cleanup(func() {
		s.app.Kill()
		if output := s.app.Output.All(); t.Failed() {
			t.Logf("application output:\n%s", output[max(0, len(output)-12000):])
		}
	})
	s.client = newClient(t, s.addr)
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *restorableServer) follow(topic string) func() []*kgo.Record {
	return follow(s.t, s.addr, topic)
}

func (s *restorableServer) start() {
	_, err := s.server.Start(exec.Command(weirBinary, append([]string{
		"server", "--listen", s.addr, "--http", "", "--memory", "256MiB", "--wal-size", "64MiB", "--upload-age", "2s",
	}, s.dataFlags...)...), launch.WeirReady, timeout)
	check(s.t, err)
}

// crashAndRestore kills the server, removes everything but its store, and starts what weir restore makes of that.
func (s *restorableServer) crashAndRestore() {
	s.server.Kill()
	dir := s.t.TempDir()
	check(s.t, os.Rename(filepath.Join(s.dataFlags[1], "store"), filepath.Join(dir, "store")))
	s.dataFlags[1] = dir
	report, err := exec.Command(weirBinary, append([]string{"restore"}, s.dataFlags...)...).CombinedOutput()
	if err != nil || !strings.Contains(string(report), "may be missing") || strings.Contains(string(report), "partial") {
		s.t.Fatalf("weir restore: %v\n%s", err, report)
	}
	s.start()
}

// feedUntilCrash calls feed with 0, 1, 2 and so on. Once the application has been working for longer than an upload
// takes, it crashes and restores the server. It returns the number of calls.
func (s *restorableServer) feedUntilCrash(feed func(i int), progress func() int) (fed int) {
	var working time.Time
	s.await("progress", func() bool {
		feed(fed)
		fed++
		if working.IsZero() && progress() > 0 {
			working = time.Now()
		}
		return !working.IsZero() && time.Since(working) > 5*time.Second
	})
	s.crashAndRestore()
	return fed
}

// TestStreamsAfterRestoreUnderFaults counts words under exactly_once_v2. The application outlives a crash restore. A
// second process then starts after another one, and reads the changelog across the gaps before anybody writes.
func TestStreamsAfterRestoreUnderFaults(t *testing.T) {
	s := startRestorableServer(t)
	createTopic(t, s.client, "text", 2, nil)
	createTopic(t, s.client, "counts", 2, nil)
	start := func() {
		s.launch(jvm(t, smallJVM, "kafka", "warn", "testdata/WordCount.java", s.addr, t.TempDir(), "classic"))
	}
	say := func(key int, words string) {
		record := &kgo.Record{Topic: "text", Key: fmt.Append(nil, key), Value: []byte(words)}
		check(t, s.client.ProduceSync(s.ctx, record).FirstErr())
	}
	start()
	updates := s.follow("counts")
	s.feedUntilCrash(func(i int) { say(i, fmt.Sprint("the a", i%7)) }, func() int { return len(updates()) })
	say(0, "the survivor")
	s.awaitExactCounts("survivor")

	s.app.Kill()
	s.crashAndRestore()
	start()
	say(1, "the successor")
	s.awaitExactCounts("successor")
}

// awaitExactCounts waits until topic counts has counted every word that is left in topic text, the last one included.
func (s *restorableServer) awaitExactCounts(last string) {
	lines, updates := s.follow("text"), s.follow("counts")
	s.await("the counts up to "+last, func() bool {
		want, got := map[string]int{}, map[string]int{}
		for _, r := range lines() {
			for word := range strings.FieldsSeq(string(r.Value)) {
				want[word]++
			}
		}
		for _, r := range updates() {
			got[string(r.Key)]++
			if string(r.Value) != strconv.Itoa(got[string(r.Key)]) {
				s.t.Fatalf("update %d of %q has the count %s", got[string(r.Key)], r.Key, r.Value)
			}
		}
		return want[last] > 0 && maps.Equal(got, want)
	})
}

// TestConnectAfterRestoreUnderFaults copies a growing file into a topic exactly once. After a crash restore, a new
// worker reads Connect's topics to their ends, and copies again exactly the lines that were lost.
func TestConnectAfterRestoreUnderFaults(t *testing.T) {
	s, rest := startRestorableServer(t), freeAddr(t)
	in := tempFile(t, "")
	settings := tempFile(t, workerSettings+"status.storage.partitions=1\n", s.addr, rest)
	startWorker := func() {
		s.launch(jvm(t, smallJVM, "connect", "warn", "org.apache.kafka.connect.cli.ConnectDistributed", settings))
	}
	startWorker()
	createTopic(t, s.client, "lines", 1, nil)
	putConnector(s.faultyCluster, rest, map[string]string{"name": "source", "connector.class": "FileStreamSource",
		"file": in, "topic": "lines", "exactly.once.support": "required"})
	input, err := os.OpenFile(in, os.O_APPEND|os.O_WRONLY, 0)
	check(t, err)
	defer func() { check(t, input.Close()) }()
	feed := func(i int) {
		_, err := fmt.Fprintln(input, i)
		check(t, err)
	}
	before := s.follow("lines")
	last := s.feedUntilCrash(feed, func() int { return len(before()) })
	startWorker()
	feed(last)
	records := s.follow("lines")
	s.await("the last line", func() bool {
		return slices.ContainsFunc(records(), func(r *kgo.Record) bool { return string(r.Value) == strconv.Itoa(last) })
	})
	for i, r := range records() {
		if string(r.Value) != strconv.Itoa(i) {
			t.Fatalf("record %d at offset %d is line %s", i, r.Offset, r.Value)
		}
	}
}
