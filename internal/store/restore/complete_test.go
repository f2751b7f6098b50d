package restore

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
)

func TestAMissingUploadIsNoticedAlsoIfALaterCommitOvertookIt(t *testing.T) {
	b := metadata.Broker{ID: 1, Epoch: 3, Live: true, Low: 2, Used: 7}
	committed := []uint64{2, 3, 6}
	settled := func(id metadata.ObjectID) bool { return slices.Contains(committed, id.Seq) }
	for _, c := range []struct {
		name   string
		listed []uint64
		want   bool
	}{
		{"nothing new", []uint64{2, 3, 6}, false},
		{"all there", []uint64{8, 7, 6, 5, 4, 3, 2}, false},
		{"committed objects were merged", []uint64{4, 5, 7}, false},
		{"an object that was given up", []uint64{0, 4}, false},
		{"an overtaken upload is missing", []uint64{2, 3, 4, 6, 7}, true},
		{"the first of two overtaken uploads is missing", []uint64{5, 6}, true},
		{"a later upload is missing", []uint64{4, 5, 8}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := listing{uploads: map[int64][]uint64{b.Epoch: c.listed}}
			require.Equal(t, c.want, l.lacksUpload(b, settled))
		})
	}
}

func TestUploadsReachAWALOnlyIfBothHaveARecord(t *testing.T) {
	id := metadata.UUID{1}
	inWAL := metadata.Piece{Stream: 1, WAL: id, Coverage: metadata.Coverage{Start: 10, End: 20}}
	for _, c := range []struct {
		name   string
		stream uint64
		end    int64
		want   bool
	}{
		{"one record in both", 1, 11, true},
		{"adjacent, so a lost upload can have had other streams", 1, 10, false},
		{"another stream", 2, 15, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			upload := metadata.Piece{Stream: c.stream}
			upload.End = c.end
			upload.Object = metadata.ObjectID{Broker: 1, Epoch: 1}
			require.Equal(t, c.want, uploadsReach(id, []metadata.Piece{upload, inWAL}))
		})
	}
}
