package migrate

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestBackNamesATopicThatWasCreatedOnWeir(t *testing.T) {
	r := newRig(t)
	r.rehearse()
	r.weir.create("new", 1, nil)
	r.weir.produce("t", "d")
	r.Fails(backOnce, "new is stopped: it was created on weir")
	require.EqualValues(t, 4, r.kafka.end("t"))
	r.kafka.create("new", 1, nil)
	r.Fails(backOnce, "new is stopped: it was created on weir")
	r.Run(backOnce + " --exclude new")
}

func TestBackKeepsARehearsalOffKafka(t *testing.T) {
	r := newRig(t)
	r.kafka.produce("t", "a b")
	r.Run(runOnce)
	r.Run("import promote --all --force")
	r.weir.produce("t", "test")
	r.weir.commit("g", "t", 1)
	r.Fails(backOnce, "promoted with --force")
	require.EqualValues(t, 2, r.kafka.end("t"))
	offsets, err := r.kafka.FetchOffsets(t.Context(), "g")
	require.NoError(t, err)
	require.Empty(t, offsets)
	r.Run(backOnce + " --forced")
	r.kafka.requireLog("t", "0:a 1:b 2:test")
}

// bestGzip compresses better than weir does.
type bestGzip struct{}

func (bestGzip) Compress(dst *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	w, _ := gzip.NewWriterLevel(dst, gzip.BestCompression) // the level is valid, and a buffer does not fail
	_, _ = w.Write(src)
	_ = w.Close()
	return dst.Bytes(), kgo.CodecGzip
}

func TestBackKeepsTheCompressionOfABatchThatJustFits(t *testing.T) {
	r := newRig(t)
	value, batchBytesMax := largest()
	r.kafka.create("big", 1, map[string]*string{"max.message.bytes": new(fmt.Sprint(batchBytesMax))})
	r.Run(runOnce)
	r.Run(promote)

	client := clitest.NewClient(t, []string{r.weir.addr}, kgo.WithCompressor(bestGzip{}), kgo.DefaultProduceTopic("big"))
	r.weir.produce("big", "a")
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("b"), kgo.SliceRecord(value)).FirstErr())
	r.weir.produce("big", "c")
	r.Run(backOnce + " --timeout 10s")
	require.Regexp(t, `big +equal +4 +0 +0`, r.Run("import verify"))
}

func TestKilledBackResumesAfterADeletionOfRecords(t *testing.T) {
	// weir has 0:a 1:b 3:c 4:d 6:e 7:f, of which the first four have gone back.
	for start, want := range map[int64]struct {
		log   string
		group int64
	}{
		1: {"0:a 1:b 2:c 3:d 4:e 5:f", 1},
		4: {"0:a 1:b 2:c 3:d 4:e 5:f", 3},
		6: {"0:a 1:b 2:c 3:d 4:e 5:f", 4},
		7: {"0:a 1:b 2:c 3:d 4:f", 4},
	} {
		t.Run(fmt.Sprint(start), func(t *testing.T) {
			r := newRig(t)
			r.Run(runOnce)
			r.Run(promote + " --hold")
			r.weir.begin("t", "a b")(kgo.TryCommit)
			r.weir.begin("t", "c d")(kgo.TryCommit)
			r.Run(backOnce + " --translate")
			r.forgetAnchors("t")
			r.weir.produce("t", "e f")
			r.weir.commit("g", "t", start)
			r.weir.trim("t", start)
			r.Run(backOnce + " --translate")
			r.kafka.requireLog("t", want.log)
			require.Equal(t, want.group, r.kafka.committed("g", "t"))
		})
	}
}

func TestBackSendsTheTwinOfADeletedRecordThatAGroupHasRead(t *testing.T) {
	r := newRig(t)
	r.Run(runOnce)
	r.Run(promote + " --hold")
	now := time.Now()
	r.weir.produceAt("t", now, "twin")
	r.weir.commit("g", "t", 1)
	r.Run(backOnce)
	r.forgetAnchors("t")
	r.weir.produceAt("t", now, "twin")
	r.weir.trim("t", 1)
	r.Run(backOnce + " --translate")
	require.EqualValues(t, 2, r.kafka.end("t"))
}

func TestADeletionOfRecordsHidesNoStrayWrite(t *testing.T) {
	r := newRig(t)
	r.rehearse()
	r.kafka.produce("t", "stray")
	r.weir.produce("t", "d")
	r.weir.trim("t", 4)
	r.Fails(backOnce, "stray write at offset 3")
	r.Fails(backOnce+" --translate", "stray write at offset 3")
}
