package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
)

func TestAnUploadThatALaterCommitOvertookIsNew(t *testing.T) {
	b := metadata.Broker{ID: 1, Epoch: 3, Live: true, Low: 2, Used: 9}
	for _, c := range []struct {
		name         string
		unreferenced metadata.ObjectID
		want         bool
	}{
		{"above every committed sequence", metadata.ObjectID{Epoch: 3, Seq: 9}, true},
		{"below a committed sequence", metadata.ObjectID{Epoch: 3, Seq: 5}, true},
		{"given up", metadata.ObjectID{Epoch: 3, Seq: 1}, false},
		{"of another broker epoch", metadata.ObjectID{Epoch: 2, Seq: 5}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := listing{
				uploads:      map[int64][]uint64{c.unreferenced.Epoch: {c.unreferenced.Seq}},
				unreferenced: []metadata.ObjectID{c.unreferenced},
			}
			require.Equal(t, c.want, l.hasNewObject(b))
		})
	}
}
