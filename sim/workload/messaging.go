package workload

import (
	"math/rand/v2"
	"slices"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// Messaging is what the protocols other than Kafka's add to a run. Package sim/messaging supplies it.
type Messaging struct {
	// Each feature has a fixed place among the others, because their order decides what a seed draws.
	Queues, MQTT, AMQP, Interop, Model, RetainedExpiry Feature

	Windows []WindowGroup
	// ClientMemory is the pool of a broker whose clients keep much state.
	ClientMemory int64
	// DelayTopics are the topics in which a delayed message may wait.
	DelayTopics []string

	// Configure adds the listeners that a run's clients need.
	Configure func(*Settings, *node.Config)
	// Sites returns the buggify sites that are on for a whole run.
	Sites func(*Settings) []string
	// AddInterruptions completes the histories whose checkers accept a duplicate only after a fault.
	AddInterruptions func(*check.Features, *faultlog.Log)
	// IsTransient reports whether a topic ends with the connection that owns it.
	IsTransient func(topic string) bool
	// IsCreatedByRestore reports whether a restored broker may create a topic unasked, given the topics that it has.
	IsCreatedByRestore func(topic string, exists func(topic string) bool) bool
}

// Feature is a feature that another package defines. Its fields are those of feature.
type Feature struct {
	Name        string
	Roles       []Role
	Ops         []OpKind
	Topics      []string
	Work        []string
	Transcribed bool

	DrawClients func(*rand.Rand, *Settings) []Client
	DrawOp      func(*rand.Rand, *Client) Op
	Start       func(Env) FeatureRun
}

// FeatureRun is the state of a Feature in one run. Its methods are those of featureRun.
type FeatureRun interface {
	Do(*KafkaClient, *Op)
	Settle() error
	ReadBack() error
}

// WindowGroup is windows that the clients in some roles reach.
type WindowGroup struct {
	Windows []window.ID
	Roles   []Role
	Aims    int // the most in a run that is no focused seed
}

var registered *Messaging

// Register adds the other protocols to all runs. It must be called once, before the first draw or run.
func Register(m Messaging) {
	registered = &m
	orderedFeatures = listFeatures(&m)
}

// messaging panics rather than go without the other protocols, because a seed would then be another run.
func messaging() *Messaging {
	if registered == nil {
		panic("workload: a program that draws or runs seeds must import sim/messaging")
	}
	return registered
}

func (f Feature) adapt() *feature {
	return &feature{
		name: f.Name, roles: f.Roles, ops: f.Ops, topics: f.Topics, work: f.Work, transcribed: f.Transcribed,
		drawClients: f.DrawClients,
		drawOp:      func(d *drawer) Op { return f.DrawOp(d.rng, d.c) },
		start:       func(c *Crowd) featureRun { return adaptedRun{f.Start(Env{c})} },
	}
}

type adaptedRun struct{ FeatureRun }

func (r adaptedRun) do(a *actor, sc *host.Scope, op *Op) { r.Do(newKafkaClient(a, sc), op) }
func (r adaptedRun) settle() error                       { return r.Settle() }
func (r adaptedRun) readBack() error                     { return r.ReadBack() }

// messagingWindows returns the window groups of the other protocols.
func messagingWindows() (groups []windowGroup) {
	for _, g := range messaging().Windows {
		groups = append(groups, windowGroup{windows: g.Windows, reachable: withRole(g.Roles...), aims: g.Aims})
	}
	return groups
}

// ClientsIn returns the clients that have one of the roles.
func (s *Settings) ClientsIn(roles ...Role) []*Client { return s.clientsIn(roles...) }

// Has reports whether a client has one of the roles.
func (s *Settings) Has(roles ...Role) bool {
	return slices.ContainsFunc(s.Clients, func(c Client) bool { return slices.Contains(roles, c.Role) })
}

// DrawPatience draws how long the client waits for a response.
func (c *Client) DrawPatience(rng *rand.Rand) host.Time { return (&drawer{rng: rng, c: c}).patience() }

// Secure returns the configuration of a node that is about to start, with the listeners and the ACLs that the run's
// features need.
func (c *Crowd) Secure(cfg node.Config) node.Config {
	c.settings.budgetMemory(&cfg)
	if c.settings.HasSASL() {
		serveTenants(&cfg)
	}
	messaging().Configure(c.settings, &cfg)
	return cfg
}
