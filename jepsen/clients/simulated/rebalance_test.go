//go:build simulated

package simulated

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

// The only member of a group must both hand partitions over and lose them, unless the App forbids rebalances.
func TestSeedsRebalanceAGroupOfOne(t *testing.T) {
	for name, c := range map[string]struct {
		option    kgo.Opt
		isWithout bool
	}{
		"cooperative":       {option: kgo.Balancers(kgo.CooperativeStickyBalancer())},
		"eager":             {option: kgo.Balancers(kgo.RangeBalancer())},
		"consumer protocol": {option: kgo.ServerSideBalancer()},
		"without":           {option: kgo.Balancers(kgo.RangeBalancer()), isWithout: true},
	} {
		t.Run(name, func(t *testing.T) {
			weirtest.SimulateApp(t, weirtest.App{
				Exact: true, Seeds: 3, Without: weirtest.AllFaults &^ weirtest.Moves, WithoutRebalances: c.isWithout,
				Timeout: time.Hour,
				Setup:   func(_ testing.TB, w *weirtest.World) { w.CreateTopic(ordersTopic, 4) },
				Run:     func(t testing.TB, w *weirtest.World) { watchPartitions(t, w, c.option, !c.isWithout) },
			})
		})
	}
}

func watchPartitions(t testing.TB, w *weirtest.World, option kgo.Opt, wantsRebalances bool) {
	var assigned, revoked, lost atomic.Int32
	count := func(sum *atomic.Int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			sum.Add(int32(len(partitions[ordersTopic])))
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext), option,
		kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(ordersTopic), kgo.OnPartitionsAssigned(count(&assigned)),
		kgo.OnPartitionsRevoked(count(&revoked)), kgo.OnPartitionsLost(count(&lost)),
		// As in Kafka, a new coordinator waits for the session of a classic member that left during the last generation.
		kgo.SessionTimeout(10*time.Second))
	must(t, err)
	defer client.Close()
	const longest = 50 * time.Minute
	for began := time.Now(); revoked.Load() == 0 || lost.Load() == 0; time.Sleep(workTime) {
		// Deliveries set faults off much more often than the heartbeats of an idle member do.
		must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: ordersTopic}).FirstErr())
		client.PollFetches(nil) //nolint:staticcheck // franz-go takes nil for a poll that does not wait
		if !wantsRebalances && time.Since(began) > 30*time.Second {
			break
		}
		if time.Since(began) > longest {
			t.Fatalf("%d partitions were revoked, and %d were lost", revoked.Load(), lost.Load())
		}
	}
	if !wantsRebalances && revoked.Load() > 0 {
		t.Fatal("the group has rebalanced")
	}
	w.Heal()
	time.Sleep(15 * time.Second) // three heartbeats, and far less than the session of a visitor that has not left
	if owned := assigned.Load() - revoked.Load() - lost.Load(); owned != 4 {
		t.Fatalf("the member has %d of the 4 partitions after the faults", owned)
	}
}

func TestTheBrokersLogDoesNotChangeARun(t *testing.T) {
	replay := func(logVariable string) (hash string) {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestSeedsRebalanceAGroupOfOne$/^eager$")
		cmd.Env = append(os.Environ(), "WEIRTEST_SEED=17", "WEIRTEST_FAULTS=all", "WEIRTEST_BROKER_LOG="+logVariable)
		output, err := cmd.CombinedOutput()
		hasLog := bytes.Contains(output, []byte("broker registered"))
		if err != nil || hasLog != (logVariable != "") {
			t.Fatalf("WEIRTEST_BROKER_LOG=%s: %v\n%s", logVariable, err, output)
		}
		return string(regexp.MustCompile(`trace hash \w+`).Find(output))
	}
	quiet, logged := replay(""), replay("1")
	if quiet == "" || quiet != logged {
		t.Errorf("the run has the %s, and with the brokers' log the %s", quiet, logged)
	}
}
