package fsck

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

const halfFile = "../messaging/queueing/leader/testdata/half-v1.hex"

func TestHalfMessagesAreDecoded(t *testing.T) {
	topic := metadata.Topic{Name: "__half-of-shop"}
	require.False(t, holdsHalves(&topic), "a user's topic from an older release")
	copy(topic.ID[:], internalIDPrefix)
	decode := func(from, to string) error {
		b := bytes.Replace(dump(t, halfFile), []byte(from), []byte(to), 1)
		binary.BigEndian.PutUint32(b[17:], crc(b[batchCovered:]))
		e := &entry{data: b, count: 1, epoch: int32(binary.BigEndian.Uint32(b[12:]))}
		new(checker).decodeEntryData(&streamCheck{halves: holdsHalves(&topic)}, e)
		return e.say.err
	}
	require.NoError(t, decode("", ""))
	for from, to := range map[string]string{
		"weir.half": "weir.halt", `"topic"`: `"topix"`, `AA==`: `AAAA`, `:13`: `:-1`, `"group"`: `"groux"`, `"id"`: `"ix"`,
		"1700": "soon", "\x08body": "\x7ebody",
	} {
		require.ErrorContains(t, decode(from, to), "the half message at offset 0", to)
	}
}

func TestRemotingOffsetsAreDecoded(t *testing.T) {
	record := dump(t, "../internal/groupcoord/group/testdata/records-remoting.hex")
	_, err := decodeGroupEntry(record)
	require.NoError(t, err)
	overlong := remotingMark + ":" + strings.Repeat("x", 256)
	record = bytes.Replace(record, []byte("\x0e"+remotingMark+":"), []byte("\x8e\x02"+overlong), 1)
	binary.BigEndian.PutUint32(record[4:], uint32(len(record)-groupHead-4))
	_, err = decodeGroupEntry(signed(record, len(record), binary.BigEndian))
	require.ErrorContains(t, err, "cannot be read")
	require.False(t, isBadRemotingOffset(overlong, math.MaxInt64-1), "of a Kafka client")
	for retries, bad := range map[string]bool{"5/0/16": false, "5/-1/3,7+": false, "7+": false, "": true, "5/0": true} {
		require.Equal(t, bad, isBadRemotingOffset(remotingMark+"+"+retries+":owner", math.MaxInt64), retries)
		require.Equal(t, bad, isBadRemotingOffset(remotingMark+"+"+retries+"!:", math.MaxInt64), "after a reset")
	}
}

func FuzzHalf(f *testing.F) {
	f.Add((&varints{p: dump(f, halfFile)[batchHead:]}).sized())
	f.Fuzz(func(t *testing.T, record []byte) {
		if decodeHalf(record) == nil {
			require.Error(t, decodeHalf(record[:len(record)-1]))
		}
	})
}
