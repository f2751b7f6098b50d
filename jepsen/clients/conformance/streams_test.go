//go:build integration && kafka

package conformance

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestStreamsUnderFaults counts words under exactly_once_v2. The application emits every update, so the committed
// counts of each word must be 1, 2, 3 and so on. A second process then restores the counts from the changelog.
func TestStreamsUnderFaults(t *testing.T) { countWords(startFaultyCluster(t), "classic") }

// TestStreamsProtocolUnderFaults does the same in a streams group (KIP-1071), and then runs kafka-streams-groups on it.
func TestStreamsProtocolUnderFaults(t *testing.T) {
	c := startFaultyCluster(t)
	resp, err := alterConfig(groupResource("wordcount"), change(opSet, "streams.heartbeat.interval.ms", new("1000")),
		change(opSet, "streams.session.timeout.ms", new("6000"))).RequestWith(c.ctx, c.client)
	check(t, err)
	check(t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	countWords(c, "streams")

	k := startTools(t)
	k.t, k.addr = t, c.servers()
	const app = "streams-groups --group wordcount "
	k.eventually(app+"--describe --state", `wordcount .* Stable 1`)
	k.succeeds("streams-groups --list", `^wordcount$`)
	k.succeeds("groups --list", `wordcount Streams streams`)
	k.succeeds(app+"--describe --members", `ACTIVE: 0:\[0,1,2\]; 1:\[0,1,2\]`)
	k.eventually(app+"--describe --offsets --verbose", `wordcount text 0 [1-9]`)
	c.app.Kill()
	k.eventually(app+"--describe --state", `wordcount .* Empty 0`)
	k.succeeds(app+"--reset-offsets --all-input-topics --to-earliest --execute", `wordcount text 0 0`)
	k.succeeds(app+"--delete-offsets --input-topic text", `text .*Successful`)
	k.succeeds(app+"--delete --delete-all-internal-topics", `successful`)
	k.succeeds("streams-groups --list", `^$`)
	k.eventually("topics --list --exclude-internal", `^counts text$`)
}

func countWords(c *faultyCluster, protocol string) {
	t := c.t
	createTopic(t, c.client, "text", clusterNodes, nil)
	createTopic(t, c.client, "counts", clusterNodes, nil)
	start := func() {
		c.launch(jvm(t, smallJVM, "kafka", "warn", "testdata/WordCount.java", c.servers(), t.TempDir(), protocol))
	}
	start()
	want, words, updates := map[string]int{}, 0, c.follow("counts")
	feed := func(i int) {
		line := []string{"the", fmt.Sprint("a", i%7), fmt.Sprint("b", i%31)}
		for _, word := range line {
			want[word]++
			words++
		}
		c.send(c.client, &kgo.Record{Topic: "text", Key: fmt.Append(nil, i), Value: []byte(strings.Join(line, " "))})
	}
	fed := c.underFaults(feed, func() int { return len(updates()) })
	start()
	for i := range 31 {
		feed(fed + i)
	}
	c.await("all counts", func() bool { return len(updates()) >= words })
	got := map[string]int{}
	for _, r := range updates() {
		if got[string(r.Key)]++; string(r.Value) != strconv.Itoa(got[string(r.Key)]) {
			t.Fatalf("update %d of %q has the count %s", got[string(r.Key)], r.Key, r.Value)
		}
	}
	if !maps.Equal(got, want) {
		t.Fatalf("counted %v, want %v", got, want)
	}
	t.Logf("counted %d words", words)
}
