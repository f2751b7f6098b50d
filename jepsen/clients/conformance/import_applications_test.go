//go:build integration && kafka

package conformance

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

const wordPartitions = 2

// wordFeed writes words for an application that emits every update of their counts, and checks those updates.
type wordFeed struct {
	input, output string
	want          map[string]int
	total         int
}

func newWordFeed(kafka *side, input, output string) *wordFeed {
	kafka.create(input, wordPartitions)
	kafka.create(output, wordPartitions)
	return &wordFeed{input: input, output: output, want: map[string]int{}}
}

// round aborts some words and then commits them, so that offsets differ from record counts.
func (f *wordFeed) round(ctx context.Context, producer *kgo.Client) error {
	words := []string{"a", "b", "c", "a", "d", "e", "a"}
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		var records []*kgo.Record
		for i, word := range words {
			records = append(records, &kgo.Record{Topic: f.input, Partition: int32(i % wordPartitions), Value: []byte(word)})
		}
		if err := transact(ctx, producer, outcome, records...); err != nil {
			return err
		}
	}
	for _, word := range words {
		f.want[word]++
		f.total++
	}
	return nil
}

func (f *wordFeed) write(s *side) {
	producer := s.transactor(f.input)
	for range 3 {
		check(s.t, f.round(s.ctx, producer))
	}
	s.awaitMarkers(f.input)
}

func (f *wordFeed) awaitUpdates(s *side, app *launch.Server, n int) {
	s.t.Helper()
	waitFor(s.t, fmt.Sprint(n, " updates"), func() bool { return !app.Running() || len(s.read(f.output)) >= n })
	if !app.Running() {
		s.t.Fatal("the application has exited")
	}
}

// requireExact requires that the committed counts of each word are 1, 2, 3 and so on, up to the number written.
func (f *wordFeed) requireExact(s *side) {
	s.t.Helper()
	s.awaitMarkers(f.output)
	got := map[string]int{}
	for _, r := range s.read(f.output) {
		word := string(r.Key)
		got[word]++
		requireEqual(s.t, "the next count of "+word, string(r.Value), strconv.Itoa(got[word]))
	}
	if !maps.Equal(got, f.want) {
		s.t.Fatalf("counted %v, want %v", got, f.want)
	}
}

// The application moves with its internal topics and unread input. It resumes first with its state directory, which
// holds changelog offsets from Kafka, and then without one, from the imported changelog.
func TestImportResumesStreams(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	m.selection = []string{"--match", "text|counts|wordcount-.*"}
	feed := newWordFeed(m.kafka, "text", "counts")
	count := func(s *side, state string) {
		feed.write(s)
		cmd := jvm(t, smallJVM, "kafka", "warn", "testdata/WordCount.java", s.addr, state, "classic")
		app := background(t, "Streams", cmd)
		feed.awaitUpdates(s, app, feed.total)
		check(t, app.Signal(syscall.SIGTERM))
		waitFor(t, "Streams to close", func() bool { return !app.Running() })
		feed.requireExact(s)
	}
	state := t.TempDir()
	m.start("run", "--skip-expired") // as the manual says: Streams trims its repartition topic as soon as it has read it
	count(m.kafka, state)
	feed.write(m.kafka)
	waitFor(t, "the member's session to expire", func() bool { // Streams does not leave its group when it closes
		groups, err := m.kafka.admin.DescribeGroups(m.kafka.ctx, "wordcount")
		return err == nil && groups["wordcount"].State == "Empty"
	})
	m.cutOver()
	count(m.weir, state)
	count(m.weir, t.TempDir())
}

// The job stops at a savepoint while words arrive, so the savepoint has positions in the middle of Kafka's logs and
// the sink's last transactions.
func TestImportResumesAFlinkSavepoint(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	feed := newWordFeed(m.kafka, m.prefix+"words", m.prefix+"counts")
	classes := t.TempDir()
	standalone.Run(t, "", "javac", "-J-XX:TieredStopAtLevel=1", "-cp", flinkJars, "-d", classes,
		"testdata/FlinkCount.java")

	feed.write(m.kafka)
	job := startFlink(m.kafka, classes, feed, "sink")
	feed.awaitUpdates(m.kafka, job.Server, feed.total)
	counted := feed.total
	producer := m.kafka.transactor(feed.input)
	stopWriting := m.kafka.keepWriting(func() error { return feed.round(m.kafka.ctx, producer) })
	feed.awaitUpdates(m.kafka, job.Server, counted+1)
	savepoint := job.stop(t)
	stopWriting()
	feed.write(m.kafka)
	m.kafka.awaitMarkers(feed.output)
	m.cutOver()

	feed.write(m.weir)
	// The old sink would commit its last transactions again, with producer ids that only Kafka knows. Stopping has
	// committed them, so the migration guide drops the sink's state by giving it a new uid.
	job = startFlink(m.weir, classes, feed, "sink-on-weir",
		"execution.state-recovery.path="+savepoint, "execution.state-recovery.ignore-unclaimed-state=true")
	feed.awaitUpdates(m.weir, job.Server, feed.total)
	job.stop(t)
	feed.requireExact(m.weir)
}

const flinkJars = "../../../bin/flink/*"

// flinkJob is a process of testdata/FlinkCount.java.
type flinkJob struct {
	*launch.Server
	stdin      io.Closer
	savepoints string
}

func startFlink(s *side, classes string, feed *wordFeed, sinkUID string, settings ...string) flinkJob {
	savepoints := s.t.TempDir()
	cmd := exec.Command("java", slices.Concat(smallJVM, []string{
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Djava.io.tmpdir=" + s.t.TempDir(),
		"-cp", flinkJars + ":" + classes, "FlinkCount", s.addr, feed.input, feed.output, sinkUID, "file://" + savepoints,
	}, settings)...)
	stdin, err := cmd.StdinPipe()
	check(s.t, err)
	return flinkJob{background(s.t, "Flink", cmd), stdin, savepoints}
}

// stop returns the savepoint at which the job has stopped.
func (j flinkJob) stop(t *testing.T) string {
	check(t, j.stdin.Close())
	waitFor(t, "Flink to stop", func() bool { return !j.Running() })
	requireEqual(t, "Flink's exit status", j.Wait().ExitCode(), 0)
	found, err := filepath.Glob(filepath.Join(j.savepoints, "savepoint-*"))
	check(t, err)
	requireEqual(t, "the number of savepoints", len(found), 1)
	return "file://" + found[0]
}
