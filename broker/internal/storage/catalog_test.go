package storage

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	pb "github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// unheard is metadata that answers each commit with gone, and raises the low sequence without an answer at first.
type unheard struct {
	metadata.Service
	raised  []uint64
	refusal pb.Refusal // of a raise
}

func (u *unheard) Read(fn func(*metadata.State)) { fn(metadata.NewState()) }

func (u *unheard) Propose(_ *host.Scope, cmd *pb.Command) (*pb.Result, error) {
	if raise := cmd.GetRaiseLow(); raise != nil {
		if u.raised = append(u.raised, raise.GetSeq()); len(u.raised) == 1 && u.refusal == 0 {
			return nil, errors.New("no answer")
		}
		return &pb.Result{Refusal: u.refusal}, nil
	}
	gone := &pb.CommitResult{Verdicts: []pb.Verdict{pb.Verdict_VERDICT_GONE}}
	return &pb.Result{Body: &pb.Result_Commit{Commit: gone}}, nil
}

// TestAVerdictCountsAlthoughTheLowSequenceIsNotRaised: nothing refers to an object whose streams are all gone, so that
// with the low sequence above it a repeated commit is refused for ever. The verdicts must not be asked for twice.
func TestAVerdictCountsAlthoughTheLowSequenceIsNotRaised(t *testing.T) {
	for _, refusal := range []pb.Refusal{pb.Refusal_REFUSAL_NONE, pb.Refusal_REFUSAL_FENCED} {
		meta, keys := &unheard{refusal: refusal}, &keyring{}
		c, other := &catalog{meta: meta, keys: keys}, &catalog{meta: meta, keys: keys}
		commit := func() ([]stream.Verdict, error) {
			seq, key := c.NextKey()
			other.NextKey()
			require.Zero(t, keys.leave(other), "a key below is on its way")
			return c.Commit(nil, stream.Commit{Seq: seq, Key: key, Entries: make([]stream.CommitEntry, 1)})
		}
		verdicts, err := commit()
		if refusal != pb.Refusal_REFUSAL_NONE {
			require.ErrorIs(t, err, stream.ErrFenced)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []stream.Verdict{stream.Gone}, verdicts)
		require.NoError(t, c.GiveUp(nil, 99))
		require.Equal(t, []uint64{2, 100}, meta.raised, "the next one raises it")
	}
}

// refusing is a metadata.Service that refuses every command.
type refusing struct {
	metadata.Service
	refusal pb.Refusal
}

func (r refusing) Propose(*host.Scope, *pb.Command) (*pb.Result, error) {
	return &pb.Result{Refusal: r.refusal}, nil
}

// A topic may be deleted between the scan of a WAL and the report of its holes. An error would end the broker's start.
func TestAHoleInADeletedTopicIsNoError(t *testing.T) {
	for refusal, want := range map[pb.Refusal]error{
		pb.Refusal_REFUSAL_STREAM_DELETED: nil,
		pb.Refusal_REFUSAL_UNKNOWN_STREAM: session.ErrRefused,
		pb.Refusal_REFUSAL_GENERATION:     stream.ErrFenced,
	} {
		c := &catalog{meta: refusing{refusal: refusal}}
		require.ErrorIs(t, c.MarkHole(nil, stream.HoleError{ID: 1}), want, refusal)
	}
}
