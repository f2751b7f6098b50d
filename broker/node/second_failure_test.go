package node_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
)

var everyRequest = flag.Bool("every-request", false,
	"fail each request of a takeover in turn, and not only the first of each class")

var takeoverEvents = map[string]func(*takeover) takeoverTimes{
	"failover": (*takeover).failover, "drain": (*takeover).drain,
}

// eachTakeover runs test for each event on each kind of WAL.
func eachTakeover(t *testing.T, test func(t *testing.T, kind string, event func(*takeover) takeoverTimes)) {
	for _, kind := range walKinds {
		for name, event := range takeoverEvents {
			t.Run(kind+"/"+name, func(t *testing.T) { test(t, kind, event) })
		}
	}
}

func requireAddsAtMost(t *testing.T, most time.Duration, clean, took takeoverTimes) {
	t.Helper()
	added := takeoverTimes{took.served - clean.served, took.finished - clean.finished}
	t.Logf("added %v until served, and %v until finished", added.served, added.finished)
	require.LessOrEqual(t, max(added.served, added.finished), most)
}

func TestOneFailedRequestCostsATakeoverOneRetry(t *testing.T) {
	const commits = 20
	mishaps := []struct {
		name string
		mishap
		costs time.Duration
	}{
		{"refused", refusedRequest, 800 * time.Millisecond}, // the controller leader's own commands rest for 500 ms
		{"hung", hungRequest, 1500 * time.Millisecond},
	}
	eachTakeover(t, func(t *testing.T, kind string, event func(*takeover) takeoverTimes) {
		var classes []string
		var chosen []int
		x := newTakeover(t, kind, commits)
		x.decide = func(q request) mishap {
			if *everyRequest || !slices.Contains(classes, q.class()) {
				chosen = append(chosen, len(classes))
			}
			classes = append(classes, q.class())
			return mishap{}
		}
		clean := event(x)
		for _, n := range testtier.Sample(20, chosen) {
			for _, m := range mishaps {
				if m.delay > 0 && strings.HasSuffix(classes[n], "propose.fence") {
					continue // the controller leader appends a fence to its own log, so there is no request that could hang
				}
				t.Run(fmt.Sprint(m.name, " ", n, " ", classes[n]), func(t *testing.T) {
					x := newTakeover(t, kind, commits)
					var sent []string
					x.decide = func(q request) mishap {
						sent = append(sent, q.class())
						if len(sent) == n+1 {
							return m.mishap
						}
						return mishap{}
					}
					requireAddsAtMost(t, m.costs, clean, event(x))
					require.Equal(t, classes[n], sent[n], "the run repeats the clean one up to the failure")
				})
			}
		}
	})
}

// A reset loses the requests and responses that are on their way to a broker or a controller.
func TestOneConnectionResetCostsATakeoverOneRetry(t *testing.T) {
	eachTakeover(t, func(t *testing.T, kind string, event func(*takeover) takeoverTimes) {
		run := func(t *testing.T, resetAt int) (took takeoverTimes, messages int) {
			x := newTakeover(t, kind, 5)
			x.onSend = func(from, to string, _ []byte) {
				if from == to || from == x.clients.Name() || to == x.clients.Name() {
					return
				}
				messages++
				if messages == resetAt {
					x.clients.Host().Go(nil, "test.reset", func(*host.Scope) { x.resetConnections(from, to) })
				}
			}
			took = event(x)
			return took, messages
		}
		clean, messages := run(t, 0)
		stride := messages / testtier.Pick(2, 20)
		if *everyRequest {
			stride = 1
		}
		for n := stride; n+stride <= messages; n += stride {
			t.Run(fmt.Sprint(n), func(t *testing.T) {
				took, _ := run(t, n)
				requireAddsAtMost(t, 1500*time.Millisecond, clean, took)
			})
		}
	})
}

func TestAFetchStopsWaitingForAPreviousLeaderOnceItHasUploaded(t *testing.T) {
	x := newTakeover(t, "object", 5)
	x.decide = func(q request) mishap { return mishap{delay: 700 * time.Millisecond}.onlyIf(isUpload(q)) }
	x.reassign(1, x.other.id)
	x.await("the partition has moved", func() bool { return x.owner(x.other, 1) == x.other })
	x.append("afterwards")
	x.w.Block(x.other.m.Name(), x.lost.m.Name())

	began := x.w.Now()
	require.NoError(t, x.client(x.other, func(k *client) error {
		got, _, err := k.fetchToEnd(1, 0)
		require.Equal(t, x.records, got)
		return err
	}))
	waited := x.w.Now().Sub(began)
	require.Greater(t, waited, 500*time.Millisecond, "the records were not pending")
	require.Less(t, waited, 1500*time.Millisecond)
}

// A request that is repeated because it seemed lost must still succeed if the store is merely slow.
func TestADrainFinishesOnAStoreThatIsSlowForEveryRequest(t *testing.T) {
	x := newTakeover(t, "volume", 5)
	attempts := map[string]int{}
	x.decide = func(q request) mishap {
		if isUpload(q) {
			attempts[q.subject]++
		}
		return mishap{delay: 4 * time.Second}.onlyIf(q.op != "PROPOSE")
	}
	x.drain()
	require.NotEmpty(t, attempts)
	for key, n := range attempts {
		require.LessOrEqual(t, n, 2, key)
	}
}

func TestAZoneFailsOverInTimeWhileStoresRefuseOneRequestInTwenty(t *testing.T) {
	const commits = 400
	clean := newTakeover(t, "zonal", commits).failover()
	for seed := range testtier.Pick[uint64](1, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := newTakeover(t, "zonal", commits)
			dice := rand.New(rand.NewPCG(seed, 0))
			x.decide = func(q request) mishap { return mishap{refused: q.op != "PROPOSE" && dice.IntN(20) == 0} }
			took := x.failover()
			t.Logf("served after %v, against %v without refusals", took.served, clean.served)
			require.LessOrEqual(t, took.served, clean.served*3/2)
		})
	}
}

func TestARecoveryCopiesInParallelOnceListingsWorkAgain(t *testing.T) {
	const commits = 200
	clean := newTakeover(t, "zonal", commits).failover()
	x := newTakeover(t, "zonal", commits)
	walking := false
	x.decide = func(q request) mishap {
		walking = walking || q.task == "zonal.vote"
		return mishap{refused: q.op == "LIST" && q.zone != "" && !walking}
	}
	requireAddsAtMost(t, 5*time.Second, clean, x.failover())
}

func TestZonalStoresThatRefuseWritesLeaveTheListsOfIdleBrokers(t *testing.T) {
	x := newTakeover(t, "zonal", 3)
	x.decide = func(q request) mishap { return mishap{refused: q.op == "PUT" && slices.Contains(zonesXYZ[:2], q.zone)} }
	x.pass(35 * time.Second)
	require.Empty(t, listedZones(x.lost.node))
	require.Contains(t, problemText(x.lost.node, health.ZonalStoreFailing), "refuses writes")

	x.kill(x.lost)
	require.Less(t, x.measure(x.released).served, 5*time.Second)
	x.pass(5 * time.Second) // measure has healed the stores
	require.Equal(t, zonesXYZ, listedZones(x.other.node))
}
