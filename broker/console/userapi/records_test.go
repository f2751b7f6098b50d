package userapi

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/internal/schema"
)

func values(list []records.Record) (out []string) {
	for _, r := range list {
		if r.Value != nil {
			out = append(out, string(r.Value.Data))
		}
	}
	return out
}

func states(list []records.Record) (out []string) {
	for _, r := range list {
		out = append(out, r.State)
	}
	return out
}

// readAll follows a search to its end.
func (b *browser) readAll(route string) (all []records.Record) {
	b.t.Helper()
	var next *records.Cursor
	for range 500 {
		page := ask[records.Page](b, route, object{"next": next})
		all, next = append(all, page.Records...), page.Next
		if next == nil {
			return all
		}
	}
	require.FailNow(b.t, "the search does not end", route)
	return nil
}

func TestPagesListEveryRecordOnceInOrder(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	b, client, first := r.browser(), r.client(""), time.Now().Add(-time.Hour).Truncate(time.Second)
	b.create("t", 300, nil)
	var all, keyed []string
	var sent []*kgo.Record
	for i := range 400 {
		value, partition := fmt.Sprint("v", i), int32(i%3)
		if i%2 == 0 {
			partition = int32(i * 7 % 300)
		}
		all = append(all, value)
		if i%50 == 7 {
			keyed = append(keyed, value)
		}
		sent = append(sent, &kgo.Record{
			Topic: "t", Partition: partition, Key: fmt.Append(nil, "k", i%50), Value: []byte(value),
			Timestamp: first.Add(time.Duration(i) * time.Second),
		})
	}
	for some := range slices.Chunk(sent, 40) {
		r.produce(client, some...)
	}
	newest := slices.Clone(all)
	slices.Reverse(newest)
	assert.Equal(t, all, values(b.readAll("records?topic=t&from=start&limit=97")))
	assert.LessOrEqual(t, ask[records.Page](b, "records?topic=t&from=start&limit=3", object{}).Scanned, int64(12),
		"a page reads only the partitions whose first records can be on it")
	assert.Equal(t, newest, values(b.readAll("records?topic=t&limit=97")))
	assert.Equal(t, keyed, values(b.readAll("records?topic=t&from=start&limit=3&key=k7")))
	assert.ElementsMatch(t, keyed, values(b.readAll("records?topic=t&keyHex=6b+37")))
	assert.Equal(t, []string{"v399"}, values(b.readAll("records?topic=t&contains=399")))
	late := first.Add(390 * time.Second).UTC().Format(time.RFC3339)
	assert.Equal(t, all[390:], values(b.readAll("records?topic=t&from="+late)))
	assert.Equal(t, []string{"v391", "v397"}, values(b.readAll("records?topic=t&partition=1,1&from=-2")))
	assert.Empty(t, b.readAll("records?topic=t&from=2999-01-01"))

	topic, err := records.Open(t.Context(), client, schema.Absent("none"), "t")
	require.NoError(t, err)
	for _, from := range []*kafkaops.Position{nil, {}} { // a budget of one byte still gets on
		q := records.Query{Partitions: []int32{0, 1, 2}, From: from, Limit: 7, Budget: 1}
		var found []records.Record
		for more := true; more; more = q.Cursor != nil {
			page, err := topic.Search(t.Context(), q)
			require.NoError(t, err)
			found, q.Cursor = append(found, page.Records...), page.Next
		}
		assert.ElementsMatch(t, values(b.readAll("records?topic=t&partition=0,1,2")), values(found))
	}

	newer := ask[records.Page](b, "records?topic=t&limit=1", nil).Newer
	r.produce(client, &kgo.Record{Topic: "t", Partition: 299, Value: []byte("new")})
	tail := ask[records.Page](b, "records?topic=t", object{"newer": newer})
	assert.Equal(t, []string{"new"}, values(tail.Records))
	assert.Empty(t, ask[records.Page](b, "records?topic=t", object{"newer": tail.Newer}).Records)

	newer.TopicID = "another"
	b.fails("records?topic=t", object{"next": newer}, http.StatusConflict, "created again")
	for query, text := range map[string]string{
		"partition=300": "0 to 299", "partition=x": "invalid partition", "from=soon": "expected start",
		"limit=201": "1 to 200", "keyHex=abc": "hex digits",
	} {
		b.fails("records?topic=t&"+query, nil, http.StatusBadRequest, text)
	}
	b.fails("records", nil, http.StatusBadRequest, "name a topic")
	b.fails("produce?topic=absent", object{}, http.StatusNotFound, "does not exist")
}

func TestRecordsKeepTheirBytes(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	b := r.browser()
	b.create("t", 1, object{"max.message.bytes": "30MiB"})
	headers := []object{{"key": "h"}, {"key": "h", "value": ""}}
	ask[object](b, "produce?topic=t", object{"key": []byte{}, "headers": headers})
	ask[object](b, "produce?topic=t", object{"value": []byte{0, 0xff}})
	got := b.readAll("records?topic=t&from=start")
	empty, name := &records.Bytes{Data: []byte{}}, &records.Bytes{Size: 1, Data: []byte("h")}
	assert.Equal(t, []*records.Bytes{empty, nil, nil, {Size: 2, Data: []byte{0, 0xff}}},
		[]*records.Bytes{got[0].Key, got[0].Value, got[1].Key, got[1].Value})
	assert.Equal(t, []records.Header{{Key: name}, {Key: name, Value: empty}}, got[0].Headers)

	large := bytes.Repeat([]byte("0123456789"), 150_000)
	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		client := r.client("", kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(2<<20))
		r.produce(client, &kgo.Record{Topic: "t", Value: large})
		at := fmt.Sprint("?topic=t&partition=0&offset=", 2+i)
		assert.True(t, bytes.Equal(large, b.send("download"+at+"&field=value", nil).Body.Bytes()), i)
	}
	assert.Len(t, ask[records.Record](b, "record?topic=t&partition=0&offset=2", nil).Value.Data, 1<<20)
	assert.Less(t, b.send("records?topic=t", nil).Body.Len(), 10_000)
	b.fails("record?topic=t&partition=0&offset=7", nil, http.StatusNotFound, "ends before 7")

	for _, codec := range []struct {
		kgo.CompressionCodec
		size int
	}{{kgo.NoCompression(), 17 << 20}, {kgo.Lz4Compression(), 17 << 20}} {
		client := r.client("", kgo.ProducerBatchCompression(codec.CompressionCodec), kgo.ProducerBatchMaxBytes(40<<20))
		r.produce(client, &kgo.Record{Topic: "t", Value: make([]byte, codec.size)})
	}
	ask[object](b, "produce?topic=t", object{})
	assert.Equal(t, []string{"", "too large", "too large", ""}, states(b.readAll("records?topic=t&from=6")))
	assert.Equal(t, []string{"", "too large", "too large", "", "", "", "", "", "", ""},
		states(b.readAll("records?topic=t")))

	r.produce(r.client(""), &kgo.Record{Topic: "t", Headers: make([]kgo.RecordHeader, 20_000)})
	crowded := ask[records.Record](b, "record?topic=t&partition=0&offset=10", nil)
	assert.Equal(t, []int{20_000, 500}, []int{crowded.HeaderCount, len(crowded.Headers)})
}

// afterListOffsets is a client hook that runs before each ListOffsets call returns.
type afterListOffsets func()

func (f afterListOffsets) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ListOffsets.Int16() {
		f()
	}
}

func TestABusyTopicWithoutTransactionsIsStableToItsEnd(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	r.browser().create("t", 1, nil)
	producer := r.client("")
	busy := afterListOffsets(func() {
		assert.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	})
	topic, err := records.Open(t.Context(), r.client("", kgo.WithHooks(busy)), schema.Absent("none"), "t")
	require.NoError(t, err)
	bounds := topic.Bounds(t.Context(), []int32{0})[0]
	require.NoError(t, bounds.Err)
	require.Positive(t, bounds.End)
	require.Equal(t, bounds.End, bounds.Stable)
}

func TestTransactionsAndGaps(t *testing.T) {
	cfg := nodeConfig()
	cfg.UploadAge, cfg.Collect.Every = pause, pause
	r := startRig(t, t.TempDir(), cfg)
	b, client := r.browser(), r.client("", kgo.TransactionalID("txn"))
	b.create("t", 1, nil)
	for _, value := range []string{"kept", "aborted", "open"} {
		require.NoError(t, client.BeginTransaction())
		r.produce(client, &kgo.Record{Topic: "t", Value: []byte(value)})
		if value != "open" {
			require.NoError(t, client.EndTransaction(t.Context(), value == "kept"))
		}
	}
	want := []string{"committed", "commit marker", "aborted", "abort marker", "undecided"}
	assert.Equal(t, want, states(b.readAll("records?topic=t&uncommitted=true&from=start&limit=2")))
	slices.Reverse(want)
	assert.Equal(t, want, states(b.readAll("records?topic=t&uncommitted=true&limit=2")))
	page := ask[records.Page](b, "records?topic=t", nil)
	assert.Equal(t, []string{"kept"}, values(page.Records))
	assert.True(t, page.HidAborted)
	assert.EqualValues(t, 1, page.Unstable)
	assert.Equal(t, "aborted", ask[records.Record](b, "record?topic=t&partition=0&offset=2", nil).State)
	b.await("transactions?state=Ongoing", `"partitions":"t: 0"`)

	b.create("c", 1, object{"cleanup.policy": "compact", "max.compaction.lag.ms": "1", "min.cleanable.dirty.ratio": "0"})
	plain := r.client("")
	r.produce(plain, &kgo.Record{Topic: "c", Key: []byte("first"), Value: []byte("first")})
	var overwritten []*kgo.Record
	for i := range 2000 {
		overwritten = append(overwritten, &kgo.Record{Topic: "c", Key: []byte("k"), Value: fmt.Append(nil, i)})
	}
	r.produce(plain, overwritten...)
	b.await("records?topic=c&from=start", `"scanned":2,`)
	assert.Equal(t, []string{"1999", "first"}, values(b.readAll("records?topic=c&limit=1")))
	b.fails("record?topic=c&partition=0&offset=5", nil, http.StatusNotFound, "compaction")
}

// The groups of a page share their requests, and each still has the lag of only its own topics.
func TestEachListedGroupHasItsOwnLag(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	b := r.browser()
	for topic, records := range map[string]int{"short": 2, "long": 5} {
		b.create(topic, 1, nil)
		for range records {
			ask[object](b, "produce?topic="+topic, object{"partition": 0})
		}
	}
	admin := kadm.NewClient(r.client(""))
	for group, topics := range map[string][]string{"a": {"short"}, "b": {"long"}, "c": {"short", "long"}} {
		var offsets kadm.Offsets
		for _, topic := range topics {
			offsets.AddOffset(topic, 0, 1, -1)
		}
		require.NoError(t, admin.CommitAllOffsets(t.Context(), group, offsets))
	}
	lags := map[string]*int64{}
	for _, row := range ask[console.Page[groupRow]](b, "groups", nil).Rows {
		lags[row.Group] = row.Lag
	}
	assert.Equal(t, map[string]*int64{"a": known(1), "b": known(4), "c": known(5)}, lags)
}

func TestTopicSettingsAndGroups(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	b := r.browser()
	b.create("t", 2, object{"retention.ms": "2d"})
	b.fails("create?topic=t", object{}, http.StatusBadRequest, "TOPIC_ALREADY_EXISTS")
	b.fails("configure?topic=t", object{"settings": object{"retention.ms": "x"}}, http.StatusBadRequest, "retention.ms")
	b.await("settings?topic=t&key=retention.ms", `"value":"172800000","source":"topic"`)
	ask[object](b, "configure?topic=t", object{"settings": object{"retention.ms": nil}})
	b.await("settings?topic=t&source=topic", `"total":0`)
	b.fails("grow?topic=t", object{"partitions": 1}, http.StatusBadRequest, "INVALID_PARTITIONS")
	ask[object](b, "grow?topic=t", object{"partitions": 3})
	b.await("partitions?topic=t&state=online", `"total":3`)
	ask[object](b, "produce?topic=t", object{"partition": 0})

	for name, opts := range map[string][]kgo.Opt{
		"classic":  {kgo.ConsumerGroup("classic"), kgo.DisableAutoCommit()},
		"consumer": {kgo.ConsumerGroup("consumer"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer()},
		"share":    {kgo.ShareGroup("share")},
	} {
		member := r.client("", append(opts, kgo.ConsumeTopics("t"), kgo.FetchMaxWait(pause))...)
		b.await("members?group="+name, `"assignment":"t: 0–2"`)
		b.await("groups", fmt.Sprintf(`"group":%q,"type":%[1]q`, name))
		plan := resetPlan{[]kafkaops.OffsetChange{{Topic: "t", Previous: -1, Offset: 1}}}
		b.fails("reset?to=end&group="+name, nil, http.StatusConflict, "stop its consumers")
		b.fails("reset?group="+name, plan, http.StatusConflict, "stop its consumers")
		member.Close()
		b.await("group?group="+name, `"members":0`)
		plan = ask[resetPlan](b, "reset?to=start&topic=t&partition=0&group="+name, nil)
		b.await("offsets?partition=0&offset=0&group="+name, `"total":0`) // a preview changes nothing
		ask[resetPlan](b, "reset?group="+name, plan)
		rows := ask[console.Page[offsetRow]](b, "offsets?partition=0&group="+name, nil).Rows
		assert.Equal(t, []offsetRow{{"t", 0, known(0), known(1), known(1)}}, rows, name)
	}
	b.fails("group?group=absent", nil, http.StatusNotFound, "does not exist")
	assert.Equal(t, "a: 0–2, 5, 7–8\nb: 1",
		formatPartitions(kadm.TopicsSet{"b": {1: {}}, "a": {0: {}, 1: {}, 2: {}, 5: {}, 7: {}, 8: {}}}))
}
