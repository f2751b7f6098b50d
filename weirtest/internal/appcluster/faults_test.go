package appcluster

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/appfault"
)

func TestOnlyAStoreOutageExcusesAnErrorAfterANotice(t *testing.T) {
	for name, c := range map[string]struct{ stopFails, outage bool }{
		"a clean exit":          {},
		"an error":              {stopFails: true},
		"an error in an outage": {stopFails: true, outage: true},
	} {
		t.Run(name, func(t *testing.T) {
			var notes strings.Builder
			cluster, err := Start(Config{Seed: 1, Brokers: 2, Note: func(text string) { notes.WriteString(text + "\n") }})
			require.NoError(t, err)
			defer func() { _ = cluster.World.Close() }()
			in := cluster.Inject(Faults{
				OnFault: func(_ appfault.Fault, text string) { require.NotContains(t, text, shortNotice.String()) },
			})
			lasting := func(d time.Duration) outage { return outage{appfault.Fault{Lasts: d}, func() {}} }
			if c.stopFails {
				cluster.controller.Kill()
			}
			if c.outage {
				in.stopStore(lasting(time.Second))
			}
			in.release(lasting(time.Hour), cluster.brokers[0], rand.New(rand.NewPCG(1, 2)))
			err = cluster.World.Run(func() bool { return strings.Contains(notes.String(), "is replaced") })
			if c.stopFails && !c.outage {
				require.ErrorContains(t, err, "broker1 has exited")
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.stopFails, strings.Contains(notes.String(), "gives up"), notes.String())
		})
	}
}
