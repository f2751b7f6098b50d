package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// feature is a part of the workload with its own clients and checks. Each seed draws its own subset of features.
type feature struct {
	name   string
	roles  []Role
	ops    []OpKind
	topics []string // whose partitions a cluster run moves
	work   []string // names in Result.Work that a sweep must have counted
	// transcribed is set if it has no history of timed operations, so that a story shows its Kafka requests instead.
	transcribed bool
	// alone is set if it has a draw of its own, so that DrawFeatures and the choice of a focused seed leave it out.
	alone bool

	// drawClients returns the feature's clients, or none if the run is to go without it.
	drawClients func(*rand.Rand, *Settings) []Client
	drawOp      func(*drawer) Op
	// validate rejects an operation of an edited plan that cannot be run. It may be nil.
	validate func(*Op, *Client) error
	// start is called before the world exists, if the plan has a client in one of roles.
	start func(*Crowd) featureRun
}

// featureRun is the state of a feature in one run.
type featureRun interface {
	// do runs one operation in its client's task.
	do(a *actor, sc *host.Scope, op *Op)
	// settle runs once, after faults and clients have stopped. It requires the feature to finish its work.
	settle() error
	// readBack records the stored state for the checker. It runs after settle, again after every node was killed, and
	// again on a bucket that was restored after a clean stop.
	readBack() error
}

type activeFeature struct {
	*feature
	run featureRun
}

// orderedFeatures is set by Register.
var orderedFeatures []*feature

func allFeatures() []*feature {
	messaging()
	return orderedFeatures
}

// listFeatures lists each feature after those that its draw depends on.
func listFeatures(m *Messaging) []*feature {
	return []*feature{
		keyedFeature(), shareFeature(), consumerGroupFeature(), churnFeature(),
		m.Queues.adapt(),
		m.MQTT.adapt(),
		tenantFeature(),
		m.AMQP.adapt(),
		m.Interop.adapt(),
		m.Model.adapt(),
		importFeature(),
		changingSettingsFeature(),
		m.RetainedExpiry.adapt(),
		undeleteFeature(),
	}
}

// DrawFeatures adds the clients of some features, and returns the topics that those depend on. Runs that corrupt the
// only copy of data get none, because only the checkers of Topic know which losses to excuse.
func (s *Settings) DrawFeatures(seed uint64) (topics []string) {
	if s.corruptsOnlyCopy() {
		return nil
	}
	for _, f := range allFeatures() {
		if clients := f.drawClients(stream(seed, f.name, 0), s); len(clients) > 0 && !f.alone {
			s.Clients = append(s.Clients, clients...)
			topics = append(topics, f.topics...)
		}
	}
	return topics
}

func featureOfRole(role Role) *feature {
	for _, f := range allFeatures() {
		if slices.Contains(f.roles, role) {
			return f
		}
	}
	return nil
}

// Feature names the part of the workload that the role's clients belong to.
func (r Role) Feature() string {
	for _, f := range smallWorldSubjects() {
		if slices.Contains(f.roles, r) {
			return f.name
		}
	}
	return "records and offsets"
}

// clientsIn returns the clients that have one of the roles.
func (s *Settings) clientsIn(roles ...Role) (clients []*Client) {
	for i := range s.Clients {
		if slices.Contains(roles, s.Clients[i].Role) {
			clients = append(clients, &s.Clients[i])
		}
	}
	return clients
}

func (o *Op) validateFeature(s *Settings) error {
	for _, f := range allFeatures() {
		if !slices.Contains(f.ops, o.Kind) {
			continue
		}
		client := s.client(o.Client)
		if !slices.Contains(f.roles, client.Role) {
			return fmt.Errorf("expected a client with one of the roles %v", f.roles)
		}
		if f.validate != nil {
			return f.validate(o, client)
		}
	}
	return nil
}

// Choices returns the generator that Pick seeds.
func (o *Op) Choices() *rand.Rand { return rand.New(rand.NewPCG(o.Pick, 0)) }

// Choices returns the generator that Pick seeds.
func (c *Client) Choices() *rand.Rand { return rand.New(rand.NewPCG(c.Pick, 0)) }

func (c *Crowd) startFeatures() {
	for _, f := range allFeatures() {
		if len(c.settings.clientsIn(f.roles...)) > 0 {
			c.features = append(c.features, activeFeature{f, f.start(c)})
		}
	}
}

func (a *actor) doFeature(sc *host.Scope, op *Op) {
	for _, f := range a.c.features {
		if slices.Contains(f.ops, op.Kind) {
			if f.transcribed {
				a.wire.transcript = a.c.transcript
			}
			f.run.do(a, sc, op)
			a.c.featureOps++
			return
		}
	}
	a.c.w.Fail(fmt.Errorf("the plan has an operation %q", op.Kind))
}

func (c *Crowd) settleFeatures() error {
	for _, f := range c.features {
		if err := f.run.settle(); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return nil
}

func (c *Crowd) readBackFeatures() error {
	for _, f := range c.features {
		if err := f.run.readBack(); err != nil {
			return fmt.Errorf("read back %s: %w", f.name, err)
		}
	}
	return nil
}
