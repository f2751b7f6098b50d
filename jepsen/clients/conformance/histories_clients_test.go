//go:build integration && kafka

package conformance

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// reading is a consumer's pass from an offset to the end of a partition.
type reading struct {
	isolation int8
	from      int64
	topic     string
	partition int32
}

// readings has the offsets that each reading delivered.
type readings map[reading][]int64

func (r readings) add(key reading, offset int64) { r[key] = append(r[key], offset) }

// require compares r with a client's output: a line "ISOLATION FROM TOPIC PARTITION OFFSET" for each record.
func (r readings) require(t *testing.T, output string) {
	got := readings{}
	for line := range strings.Lines(output) {
		var key reading
		var offset int64
		if _, err := fmt.Sscan(line, &key.isolation, &key.from, &key.topic, &key.partition, &offset); err != nil {
			t.Fatalf("%v in the line %q", err, line)
		}
		got.add(key, offset)
	}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(r)), maps.Keys(got)) {
		if !slices.Equal(r[key], got[key]) {
			t.Fatalf("%+v delivered the offsets %v; Kafka has %v", key, got[key], r[key])
		}
	}
}

// historyReaders read every partition to its end from every offset, at both isolation levels. The programs in testdata
// get the address and then "TOPIC:PARTITION:END" for each partition.
var historyReaders = []struct {
	name string
	read func(t *testing.T, addr string, histories []*history) string
}{
	{"java", func(t *testing.T, addr string, histories []*history) string {
		return outputOf(t, java(t, readerArgs("testdata/ReadAll.java", addr, histories)...))
	}},
	{"librdkafka", readWithKcat},
	{"kafka-python", func(t *testing.T, addr string, histories []*history) string {
		cmd := exec.Command("python3", readerArgs("testdata/read_all.py", addr, histories)...)
		cmd.Env = append(os.Environ(), "PYTHONPATH=../../../bin/python")
		return outputOf(t, cmd)
	}},
	{"kafkajs", func(t *testing.T, addr string, histories []*history) string {
		cmd := exec.Command("node", readerArgs("testdata/read_all.js", addr, histories)...)
		cmd.Env = append(os.Environ(), "NODE_PATH=../../../bin/node/node_modules")
		return outputOf(t, cmd)
	}},
}

func readerArgs(program, addr string, histories []*history) []string {
	args := []string{program, addr}
	for _, h := range histories {
		args = append(args, fmt.Sprintf("%s:%d:%d", h.topic, h.partition, h.end))
	}
	return args
}

// readWithKcat reads all partitions of a topic in one process. Those that end below the offset start at their end.
func readWithKcat(t *testing.T, addr string, histories []*history) string {
	var output strings.Builder
	ends := map[string]int64{}
	for _, h := range histories {
		ends[h.topic] = max(ends[h.topic], h.end)
	}
	for topic, end := range ends {
		for isolation, level := range []string{"read_uncommitted", "read_committed"} {
			for from := range end {
				output.WriteString(outputOf(t, exec.Command("kcat", "-C", "-q", "-e", "-b", addr, "-t", topic,
					"-o", fmt.Sprint(from), "-f", fmt.Sprint(isolation, from, ` %t %p %o\n`), "-X", "isolation.level="+level,
					"-X", "fetch.wait.max.ms=5", "-X", "fetch.error.backoff.ms=1", "-X", "auto.offset.reset=latest")))
			}
		}
	}
	return output.String()
}

// outputOf runs a client. One that never reaches the end of a partition is killed.
func outputOf(t *testing.T, cmd *exec.Cmd) string {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	p, err := launch.Start(cmd)
	check(t, err)
	defer time.AfterFunc(2*timeout, p.Kill).Stop()
	if state := p.Wait(); !state.Success() {
		t.Fatalf("%s: %v\n%s\nits output ends with:\n%s", cmd.Path, state, &stderr, stdout.Bytes()[max(0, stdout.Len()-200):])
	}
	return stdout.String()
}
