package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The log has the member "stored", and has lost the record in which "live" replaced it.
func TestAStaticMemberIsNotFencedByAnUnconfirmedOne(t *testing.T) {
	for name, tc := range map[string]struct {
		loss, heard bool
		want        Kind
	}{
		"no loss":                      {want: FencedInstance},
		"loss":                         {loss: true, want: UnknownMember},
		"the stored member heartbeats": {loss: true, heard: true, want: FencedInstance},
	} {
		t.Run("classic/"+name, func(t *testing.T) {
			a := newAsker(t, func(*Config) {})
			join := heavy("stored", 1)
			join.InstanceID = "pod"
			a.step("g", join)
			a.step("g", Sync{MemberID: "stored", InstanceID: "pod", Generation: 1})
			a.restart()
			if tc.loss {
				a.c.DoubtStaticMembers()
			}
			if tc.heard {
				a.step("g", Heartbeat{MemberID: "stored", InstanceID: "pod", Generation: 1})
			}
			a.step("g", Heartbeat{MemberID: "live", InstanceID: "pod", Generation: 1})
			require.Equal(t, HeartbeatResult{Kind: tc.want}, a.answer)
		})
		t.Run("consumer/"+name, func(t *testing.T) {
			r := newConsumerRig(t)
			r.expect(joining("stored", "pod"), 1, ofT(0, 1))
			r.reload()
			if tc.loss {
				r.c.DoubtStaticMembers()
			}
			if tc.heard {
				r.expect(beating("stored", 1, nil), 1, nil)
			}
			require.Equal(t, tc.want, r.refusal(ConsumerHeartbeat{MemberID: "live", InstanceID: "pod", Epoch: 1}))
			if tc.want == UnknownMember {
				r.expect(joining("live", "pod"), 1, ofT(0, 1))
			}
			require.Equal(t, UnreleasedInstance, r.refusal(joining("third", "pod")))
		})
	}
}
