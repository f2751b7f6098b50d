package share

import (
	"encoding/hex"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
)

func change(start, end int64, count int32, until int64) []queue.Entry {
	return []queue.Entry{{Range: queue.Range{Start: start, End: end}, Lease: queue.Lease{Count: count, Until: until}}}
}

// sampleQueueLog returns commands with the verdict of each.
func sampleQueueLog() (frames [][]byte, verdicts []verdict) {
	own, named := QueueGroup{Topic: [16]byte{1}}, QueueGroup{Topic: [16]byte{1}, Name: "workers"}
	add := func(v verdict, c queueCommand) { frames, verdicts = append(frames, c.encode()), append(verdicts, v) }
	write := func(v verdict, epoch, sequence uint64, changes []queue.Entry) {
		add(v, queueCommand{kind: kindQueueWrite, group: own, stateEpoch: epoch, sequence: sequence, changes: changes})
	}
	write(fenced, 1, 1, nil)
	add(applied, queueCommand{kind: kindQueueLoad, group: own, leaderEpoch: 2})
	write(applied, 1, 1, change(0, 2, queue.Purged, 0))
	write(applied, 1, 2, change(4, 8, 1, 1000))
	write(applied, 1, 3, change(5, 6, queue.Done, 0))
	write(applied, 1, 2, change(4, 8, 1, 1000)) // a late duplicate
	write(fenced, 1, 5, change(0, 9, queue.Done, 0))
	add(fenced, queueCommand{kind: kindQueueLoad, group: own, leaderEpoch: 1})
	add(applied, queueCommand{kind: kindQueueLoad, group: own, leaderEpoch: 3})
	write(fenced, 1, 4, change(0, 9, queue.Done, 0))
	add(noGroup, queueCommand{kind: kindQueueLoad, group: named})
	add(applied, queueCommand{kind: kindQueueCreate, group: named, starts: []int64{7, 9}, expires: 100})
	add(applied, queueCommand{kind: kindQueueCreate, group: named, starts: []int64{8, 10}, expires: 200})
	add(applied, queueCommand{kind: kindQueueDelete, group: named, expires: 150}) // decided before the renewal
	return frames, verdicts
}

// The golden file has one frame on each line: the commands, and the snapshot that they lead to.
func TestQueueCommandsAreFencedAndAppliedOnce(t *testing.T) {
	const path = "testdata/queues-v1.hex"
	s, got := newStore(), ""
	frames, verdicts := sampleQueueLog()
	for i, frame := range frames {
		results, err := s.replay(frame)
		require.NoError(t, err)
		require.Equal(t, verdicts[i], results[0].verdict, "command %d", i)
		got += hex.EncodeToString(frame) + "\n"
	}
	got += hex.EncodeToString(s.Snapshot()) + "\n"
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got)

	restored, err := restoreStore(s.Snapshot())
	require.NoError(t, err)
	require.Equal(t, s, restored)
	load := func(name string, partition int32) queue.Ledger {
		group := QueueGroup{Topic: [16]byte{1}, Name: name}
		return *s.executeQueue(&queueCommand{kind: kindQueueLoad, group: group, partition: partition, leaderEpoch: 3}).ledger
	}
	open := append(append(change(2, 4, 0, 0), change(4, 5, 1, 1000)...), change(6, 8, 1, 1000)...)
	require.Equal(t, queue.Ledger{Next: 8, Purged: 2, Open: open}, load("", 0))
	require.Equal(t, queue.Ledger{Next: 9}, load("workers", 1))
	require.Equal(t, queue.Ledger{}, load("workers", 2), "a partition that was added")

	topic := []entry{{Key: Key{Topic: [16]byte{1}}}}
	for _, k := range []kind{kindReset, kindDeleteTopics, kindDeleteGroup} {
		s.execute(&command{kind: k, group: "workers", limit: 1 << 20, entries: topic})
	}
	require.Equal(t, queue.Ledger{Next: 7}, load("workers", 0), "Kafka's group of that name is another")
	require.Equal(t, topic, s.topics())
	s.execute(&command{kind: kindForgetTopics, entries: topic})
	require.Zero(t, s.queues.memory())
}

func FuzzQueueFrames(f *testing.F) {
	frames, _ := sampleQueueLog()
	s := newStore()
	for _, frame := range frames {
		require.NoError(f, s.Apply(frame))
	}
	for _, frame := range append(frames, s.Snapshot(), (&queueResult{stateEpoch: 1}).encode()) {
		f.Add(frame[2], frame[frameHead:len(frame)-frameTail])
	}
	f.Fuzz(func(t *testing.T, k byte, body []byte) {
		frame := endFrame(append(beginFrame(kind(k)), body...))
		_, _ = decodeQueueResult(frame)
		_, _ = restoreStore(frame)
		s := newStore()
		require.NoError(t, s.Apply(frames[1]))
		_ = s.Apply(frame)
		_, err := restoreStore(s.Snapshot())
		require.NoError(t, err)
	})
}
