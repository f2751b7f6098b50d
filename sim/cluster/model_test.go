package cluster

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/modelclient"
	"github.com/weirmq/weir/sim/workload"
)

var (
	modelSeed  = flag.Uint64("model.seed", 1, "the first seed of TestWeirAgreesWithTheModel")
	modelSeeds = flag.Uint64("model.seeds", 0, "how many seeds TestWeirAgreesWithTheModel runs, instead of its default")
)

const (
	modelOps = 60
	// modelRounds is how many programs run at once in each namespace and protocol. The last is judged as under faults.
	modelRounds = 3
)

// Each seed is a world without faults, in which two tenants and the users without one run programs under the same
// names.
func TestWeirAgreesWithTheModel(t *testing.T) {
	seeds := *modelSeeds
	if seeds == 0 {
		seeds = testtier.Pick[uint64](1, 20)
	}
	for seed := *modelSeed; seed < *modelSeed+seeds; seed++ {
		s := modelSettings(seed)
		result := RunScript(workload.Options{Seed: seed, Settings: &s}, func(script *Script) error {
			w := script.World()
			return w.Do(w.Machine(workload.CoreClients), func(h host.Host, sc *host.Scope) error {
				world := modelWorld{t: t, h: h, seed: seed, script: script}
				return world.run(sc, names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Broker }))
			})
		})
		if result.Err != nil {
			t.Error(result.Err)
		}
		if t.Failed() {
			t.Fatalf("replay: go test ./sim/cluster -run %s -model.seed %d -model.seeds 1", t.Name(), seed)
		}
	}
}

// modelSettings alternates between three brokers and one, and between the two kinds of WAL.
func modelSettings(seed uint64) workload.Settings {
	s := Plain()
	s.Duration = 1
	s.Node.Memory = 64 << 20
	// The client only opens the listeners. With an even Pick, brokers would take the paths of overloaded queues.
	s.Clients = []workload.Client{{ID: 200, Role: "model-amqp", Machine: workload.CoreClients, Think: time.Hour, Pick: 1}}
	if seed%2 == 0 {
		s.Cluster.Nodes = s.Cluster.Nodes[:1]
	}
	for i := range s.Cluster.Nodes {
		s.Cluster.Nodes[i].Controller = i == 0
		s.Cluster.Nodes[i].ObjectWAL = seed%4 >= 2
	}
	return s
}

type modelWorld struct {
	t      *testing.T
	h      host.Host
	seed   uint64
	script *Script
	tasks  uint64
}

func (w *modelWorld) task(sc *host.Scope) modelclient.Task {
	w.tasks++
	return modelclient.Task{
		Host: w.h, Scope: sc, Rand: rand.New(rand.NewPCG(w.seed, w.tasks)), Patience: 3 * time.Second,
		Quiet: 250 * time.Millisecond,
	}
}

func (w *modelWorld) run(sc *host.Scope, brokers []string) error {
	group := host.NewGroup(w.h, sc)
	for _, tenant := range []string{"", "red", "red-b"} {
		space := modelclient.NewNamespace(tenant, func() []string { return brokers }, w.script.World().Wall)
		// A broker learns of a new user a moment after the one that has stored it.
		for attempt := 0; !space.Prepare(w.task(sc)); attempt++ {
			if attempt == 10 {
				return errors.New("the namespace was not prepared")
			}
		}
		if err := w.h.Sleep(sc, time.Second); err != nil {
			return err
		}
		for round := range modelRounds {
			w.start(group, space.Target(modelclient.AMQP, modelclient.VHost), round)
			for _, protocol := range modelclient.Protocols() {
				w.start(group, space.Target(protocol, ""), round)
			}
		}
	}
	return group.Wait()
}

func (w *modelWorld) start(group *host.Group, target modelclient.Target, round int) {
	rules := model.Rules{
		Dialect: model.Weir(), Prefix: fmt.Sprint("p", round, "-"), Faults: round == modelRounds-1,
		Now: func() time.Duration { return w.script.World().Now().Sub(0) }, Skew: func() time.Duration { return 0 },
		Interrupted: func(model.Handling) bool { return false },
	}
	group.Go("model", func(sc *host.Scope) error {
		task := w.task(sc)
		p := modelclient.NewProgram(target, rules, task.Rand)
		if err := p.Run(task, modelOps); err != nil {
			w.t.Errorf("%s\n=> %v", p, err)
		}
		return nil
	})
}
