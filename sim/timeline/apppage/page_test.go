package apppage

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// byteCounter is the Watcher behind a Tap.
type byteCounter struct{ bytes int }

func (c *byteCounter) Request(data []byte)  { c.bytes += len(data) }
func (c *byteCounter) Response(data []byte) { c.bytes += len(data) }

// tickingTap has a clock that advances by a millisecond whenever it is read.
func tickingTap() *Tap {
	var now time.Duration
	return NewTap(func() time.Duration {
		now += time.Millisecond
		return now
	})
}

var topicID = [16]byte{7}

func requestFrame(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, request, 1)
}

func responseFrame(response kmsg.Response) []byte {
	body := response.AppendTo([]byte{0, 0, 0, 1, 0}) // the correlation id, and no tags
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func metadataFrames() (request, response []byte) {
	topics := []kmsg.MetadataResponseTopic{{Topic: new("charges"), TopicID: topicID}}
	return requestFrame(&kmsg.MetadataRequest{Version: 12}),
		responseFrame(&kmsg.MetadataResponse{Version: 12, Topics: topics})
}

// produceFrames name their topic only by its id.
func produceFrames(t testing.TB, value string, offset int64) (request, response []byte) {
	records, err := batch.Build(batch.Options{}, batch.Record{Value: []byte(value)})
	require.NoError(t, err)
	sent := kmsg.ProduceRequestTopic{TopicID: topicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}
	acked := kmsg.ProduceResponseTopic{
		TopicID: topicID, Partitions: []kmsg.ProduceResponseTopicPartition{{BaseOffset: offset}},
	}
	return requestFrame(&kmsg.ProduceRequest{Version: 13, Acks: -1, Topics: []kmsg.ProduceRequestTopic{sent}}),
		responseFrame(&kmsg.ProduceResponse{Version: 13, Topics: []kmsg.ProduceResponseTopic{acked}})
}

// producer returns a function that sends a record on a connection that has asked for the metadata. The request
// arrives in two pieces.
func producer(t *testing.T, tap *Tap) func(value string, offset int64) {
	conn := tap.Watch("app", "broker1", true, &byteCounter{})
	request, response := metadataFrames()
	conn.Request(request)
	conn.Response(response)
	return func(value string, offset int64) {
		request, response := produceFrames(t, value, offset)
		conn.Request(request[:3])
		conn.Request(request[3:])
		conn.Response(response)
	}
}

func stepsOf(page *timeline.Page) (texts []string) {
	for _, step := range page.Chart.Steps {
		texts = append(texts, step.Text)
	}
	return texts
}

func TestARetriedRecordIsTheSubject(t *testing.T) {
	tap := tickingTap()
	send := producer(t, tap)
	send("a", 0)
	send("b", 1)
	fault := Event{At: tap.now(), Kind: Fault, Source: "FAULT 1", Text: "a response is lost"}
	send("b", 2)
	appends := []Append{{At: time.Second, Node: "broker1", Partition: "charges/0", First: 1, End: 2}}
	page := Explain(Draw("time", tap, &recording.Cluster{}, appends), Run{
		Events: []Event{fault}, FailedAt: time.Second,
		Message: "a_test.go:9: \n\tError Trace:\ta_test.go:9\n\tError:      \tShould be true\n\tTest:       \tTestA",
	})
	require.Equal(t, []string{
		`Record "b" is stored more than once: at offset 1 of charges/0 and at offset 2 of charges/0.`,
		"The test's message does not name that record, so its copies need not be why the test failed.",
	}, page.Failure.Findings)
	require.Equal(t, []string{
		`app sends record "b" for charges/0 to broker1`,
		`broker1 makes record "b" durable in its WAL, at offset 1 of charges/0`,
		`broker1 acknowledges record "b" at offset 1 of charges/0`,
		"FAULT 1: a response is lost",
		`app sends record "b" for charges/0 to broker1`,
		`broker1 acknowledges record "b" at offset 2 of charges/0`,
		"The test failed: a_test.go:9: Should be true",
	}, stepsOf(page))
}

func TestTheSubjectIsNoGuess(t *testing.T) {
	for _, c := range []struct{ values, message, record string }{
		{"job-1 job-2", "job-2 was never done.", `"job-2"`},
		{"job-1 job-2 job-3 job-3", "job-2 was never done.", `"job-2"`},
		{"1 2", "expected 2", ""},
		{"job-1 job-2 job-3 job-4", "got job-1 job-2 job-3 job-4", ""},
		{"ping ping ping", "too slow", ""},
	} {
		tap := tickingTap()
		send := producer(t, tap)
		for offset, value := range strings.Fields(c.values) {
			send(value, int64(offset))
		}
		page := Explain(Draw("time", tap, &recording.Cluster{}, nil), Run{Message: c.message})
		require.Equal(t, c.record, page.Chart.Record, c.message)
	}
}

func TestTheOldestTrafficIsDroppedAndItsTopicNamesStay(t *testing.T) {
	tap := tickingTap()
	send := producer(t, tap)
	for offset := range int64(20) {
		send(strings.Repeat("x", keptBytes/16), offset)
	}
	require.LessOrEqual(t, tap.size, keptBytes)
	page := Draw("time", tap, &recording.Cluster{}, nil)
	acks := page.Chart.Lane(timeline.Partitions, "charges/0").Items
	require.Len(t, acks, 15)
	require.Contains(t, acks[len(acks)-1].Text, "offset 19")
	require.Contains(t, page.Limits[1], "are left out")
}

func TestARunWhoseProcessDiedHasAPage(t *testing.T) {
	page := Explain(nil, Run{
		Events:   []Event{{At: time.Second, Kind: Fault, Source: "FAULT 1", Text: "broker1 stands still for 1.5s"}},
		FailedAt: 2 * time.Second, Message: "panic: boom\n\ngoroutine 1",
	})
	require.Equal(t, []string{"FAULT 1: broker1 stands still for 1.5s", "The test failed: panic: boom"}, stepsOf(page))
	require.Equal(t, 2500*time.Millisecond, page.Chart.Lanes[0].Items[0].To)
	require.Contains(t, string(page.Render()), "The chart has no partitions")
}

// FuzzTraffic wants every byte passed on, and a page, whatever a client and a broker send.
func FuzzTraffic(f *testing.F) {
	request, response := metadataFrames()
	f.Add(request, response)
	request, response = produceFrames(f, "a", 0)
	f.Add(request, response)
	f.Add([]byte("AMQP\x00\x00\x09\x01"), []byte("HTTP/1.1 400"))
	f.Add([]byte{0, 0, 0, 0}, []byte{0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, request, response []byte) {
		tap := tickingTap()
		tap.OnAssignment = func(_, text string) { require.NotEmpty(t, text) }
		next := &byteCounter{}
		conn := tap.Watch("app", "broker1", true, next)
		conn.Request(request)
		conn.Response(response)
		require.Equal(t, len(request)+len(response), next.bytes)
		require.NotEmpty(t, Explain(Draw("time", tap, &recording.Cluster{}, nil), Run{}).Chart.Steps)
	})
}
