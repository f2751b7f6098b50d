package smallworld

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
)

func TestTheVerdictOnOneMessage(t *testing.T) {
	const eventAt = host.Time(10 * time.Second)
	crashed := event{target: leader, touches: leader, harm: loss, stall: failoverStall}
	moved := event{target: leader, touches: leader, harm: redirects, stall: moveStall, lasts: time.Second}
	elsewhere := event{target: other, touches: other, harm: loss, stall: failoverStall}
	took := func(d time.Duration) func(*message) { return func(m *message) { m.acknowledgedAt = m.sentAt.Add(d) } }
	troubled := func(err error) func(*message) {
		return func(m *message) { m.troubles = []trouble{{at: m.sentAt, role: resident.Producer, err: err}} }
	}
	unsure := func(m *message) { m.unsureSends++ }
	repeated := func(m *message) { m.deliveries = append(m.deliveries, delivery{afterAcknowledgement: true}) }
	for _, c := range []struct {
		name    string
		event   event
		changes []func(*message)
		want    string
	}{
		{"served", elsewhere, nil, ""},
		{"late beside an event", elsewhere, []func(*message){took(19 * time.Millisecond)}, "may take 18ms"},
		{"redirected beside an event", elsewhere, []func(*message){troubled(resident.ErrRedirected)}, "redirected"},
		{"delayed by a move", moved, []func(*message){took(160 * time.Millisecond)}, ""},
		{"delayed too long by a move", moved, []func(*message){took(210 * time.Millisecond)}, "may take 168ms"},
		{"refused in a move", moved, []func(*message){troubled(resident.ErrRefused)}, "refused"},
		{"repeated in a move", moved, []func(*message){repeated}, "delivered 2 times"},
		{"delayed too long by a crash", crashed, []func(*message){took(4100 * time.Millisecond)}, "may take 4.018s"},
		{"evicted in a crash", crashed, []func(*message){troubled(resident.ErrEvicted)}, "evicted"},
		{"repeated without a cause of its own", crashed, []func(*message){repeated}, "delivered 2 times"},
		{"sent twice in a crash", crashed, []func(*message){repeated, troubled(io.EOF), unsure}, ""},
		{"repeated after a refused dial", crashed, []func(*message){repeated, troubled(io.EOF)}, "delivered 2 times"},
		{"in another zone", elsewhere, []func(*message){func(m *message) { m.crossing = "from a to b" }}, "another zone"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := &message{sentAt: eventAt, confirmedAt: eventAt + 1, acknowledgedAt: eventAt + 2}
			m.deliveries = []delivery{{at: eventAt + 1}}
			for _, change := range c.changes {
				change(m)
			}
			l := &ledger{
				Scenario: Scenario{uses: leader, writes: 1}, w: sim.New(sim.Config{}), eventAt: eventAt, messages: []*message{m},
			}
			err := judge(Setup{}, c.event, l)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestOnlyAMessageOfAnotherTopicMayOvertake(t *testing.T) {
	delivered := []delivery{{}}
	l := &ledger{Scenario: Scenario{exactlyOnce: true}}
	l.messages = []*message{{rank: 1, deliveries: delivered}, {rank: 0, deliveries: delivered}}
	require.ErrorContains(t, checkOrder(l), "message 2")
	l.messages[1].topic = frontTopic
	require.NoError(t, checkOrder(l))
}
