package workload

import (
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// WorkAdminRaces counts the pairs of admin requests that were in flight together and then checked.
const WorkAdminRaces = "overlapping admin requests"

const (
	racedTopic = "contested"
	// racedPartitionsMax keeps the empty partitions from costing much simulated work.
	racedPartitionsMax = 7
)

// racedSettings have no effect on a topic, so any value is harmless.
var racedSettings = [2]string{"flush.ms", "flush.messages"}

// adminRaces sends two changes of one topic at once. Each broker reads, checks and then proposes, so metadata must
// refuse the change whose premise no longer holds.
type adminRaces struct {
	partitions int32 // the highest count that was requested; 0 until the topic exists
	value      int   // of the last change of racedSettings
	unanswered bool  // such a change may still take effect, and undo a later one
}

func (r *adminRaces) do(a *actor, sc *host.Scope, rng *rand.Rand) {
	if r.partitions == 0 && !a.ensureTopic(sc, racedTopic, 1) {
		return
	}
	r.partitions = max(r.partitions, 1)
	if r.partitions < racedPartitionsMax && rng.IntN(2) == 0 {
		r.grow(a, sc)
	} else if !r.unanswered {
		r.alter(a, sc)
	}
}

// together runs request for two clients at once, and reports whether both succeeded. The first is a itself.
func (a *actor) together(sc *host.Scope, request func(a *actor, sc *host.Scope, i int) (int16, error)) bool {
	rival := a.c.newActor(a.h, a.id)
	defer rival.wire.drop()
	if _, err := rival.describe(sc, racedTopic); err != nil { // it connects first, so that neither has a head start
		return false
	}
	succeeded := 0
	group := host.NewGroup(a.h, sc)
	for i, client := range []*actor{a, rival} {
		group.Go("client.race", func(sc *host.Scope) error {
			if code, err := request(client, sc, i); err == nil && code == 0 {
				succeeded++
			}
			return nil
		})
	}
	return group.Wait() == nil && succeeded == 2
}

// grow asks for one more partition and for two more. The topic must never have more than the higher count.
func (r *adminRaces) grow(a *actor, sc *host.Scope) {
	before := r.partitions
	r.partitions += 2
	a.together(sc, func(a *actor, sc *host.Scope, i int) (int16, error) {
		return a.grow(sc, racedTopic, before+1+int32(i))
	})
	t, err := a.describe(sc, racedTopic)
	if err != nil || t.ErrorCode != 0 {
		return
	}
	a.c.exercised.Add(WorkAdminRaces, 1)
	if len(t.Partitions) > int(r.partitions) {
		a.c.fail(oracleAnswer, "topic %s has %d partitions, but nobody asked for more than %d", racedTopic,
			len(t.Partitions), r.partitions)
	}
}

// alter changes two settings. Neither change may undo the other.
func (r *adminRaces) alter(a *actor, sc *host.Scope) {
	r.value++
	want := strconv.Itoa(r.value)
	alter := func(a *actor, sc *host.Scope, i int) (int16, error) {
		code, err := a.alterTopic(sc, racedTopic, setting(racedSettings[i], want))
		r.unanswered = r.unanswered || err != nil || code == codeTimedOut
		return code, err
	}
	if !a.together(sc, alter) {
		return
	}
	// The broker that acknowledges a later change has applied both.
	if code, err := a.alterTopic(sc, racedTopic, setting("segment.jitter.ms", want)); err != nil || code != 0 {
		return
	}
	acknowledgedBy := a.wire.line.broker()
	resp, err := a.wire.do(sc, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: racedTopic, ConfigNames: racedSettings[:]},
	}})
	if err != nil || a.wire.line.broker() != acknowledgedBy {
		return
	}
	a.c.exercised.Add(WorkAdminRaces, 1)
	for _, got := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if got.Value == nil || *got.Value != want {
			a.c.fail(oracleAnswer, "%s of topic %s was set to %s, and a concurrent change of another setting undid that",
				got.Name, racedTopic, want)
		}
	}
}
