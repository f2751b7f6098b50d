package workload

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// ClusterSettings are what a run of several nodes has besides.
type ClusterSettings struct {
	Nodes   []ClusterNode `json:"nodes"`
	Lease   time.Duration `json:"lease_ns"`
	Tick    time.Duration `json:"tick_ns,omitempty"` // of the controllers; 0 = as the lease has it
	Gossip  bool          `json:"gossip,omitempty"`
	Hints   bool          `json:"hints,omitempty"` // clients go where an answer says that the leader is
	Strikes []Strike      `json:"strikes,omitempty"`
	// Pace, unless 0, skips a strike at a partition's leader until clients have had so many acknowledgements since the
	// last one, including one from that partition.
	Pace   int      `json:"pace,omitempty"`
	Frozen []Frozen `json:"frozen,omitempty"`
	// Cloud is how a provider behaves that gives each volume to one machine at a time; nil: every machine reaches all.
	Cloud *sim.CloudConfig `json:"cloud,omitempty"`
	// Zones binds each of the cloud's volumes to the rack of the node that created it.
	Zones bool `json:"zones,omitempty"`
	// DNS makes nodes resolve each other's names. With NewAddresses, each start changes a node's IP address.
	DNS          bool `json:"dns,omitempty"`
	NewAddresses bool `json:"new_addresses,omitempty"`
	// ForgetAfter is how soon a recovered broker is forgotten; 0 = as in production.
	ForgetAfter time.Duration `json:"forget_after_ns,omitempty"`

	Balance *BalanceSettings `json:"balance,omitempty"` // nil: the balancer is off
	Fleet   *FleetSettings   `json:"fleet,omitempty"`   // nil: there is no autoscaler
	Routing *RoutingSettings `json:"routing,omitempty"` // nil: zone routing is off

	Retention *RetentionFlags `json:"retention,omitempty"` // nil: no node has the flag

	// Lasting, unless 0, ends the run with cuts that never heal. It seeds the core, the cuts and the clients.
	Lasting uint64 `json:"lasting,omitempty"`
	// ZoneLoss, unless empty, replaces those cuts with the loss of a rack, if the cluster can spare one.
	ZoneLoss ZoneLoss `json:"zone_loss,omitempty"`
	// Firewall replaces those cuts: the nodes outside the core can dial out, and no node can connect to them.
	Firewall bool `json:"firewall,omitempty"`
	// StoreCut replaces those cuts, unless Firewall does: one broker outside the core loses the store and nothing else.
	StoreCut bool `json:"store_cut,omitempty"`
	// HastyFences is node.Config.HastyFences.
	HastyFences bool `json:"hasty_fences,omitempty"`
	// DrainDelay is node.Config.DrainDelay.
	DrainDelay time.Duration `json:"drain_delay_ns,omitempty"`
}

// RetentionFlags says which nodes start with --retention.
type RetentionFlags struct {
	// Stray starts with a limit that would delete everything, once Dissenter has served without one.
	Stray     string `json:"stray"`
	Dissenter string `json:"dissenter"`
	// RollAt, unless 0, is the time from which every node starts with one long limit.
	RollAt time.Duration `json:"roll_at_ns,omitempty"`
}

// ClusterNode is a machine that runs weir.
type ClusterNode struct {
	Name       string        `json:"name"` // of the machine
	ID         int32         `json:"id"`
	Broker     bool          `json:"broker"`
	Controller bool          `json:"controller"`
	Rack       string        `json:"rack,omitempty"`
	ObjectWAL  bool          `json:"object_wal,omitempty"` // its WAL is of objects
	Late       time.Duration `json:"late_ns,omitempty"`    // it is started so long after the clients
	Spot       bool          `json:"spot,omitempty"`       // it says that its machine is a spot instance
}

// ClusterCounts say what a run of several nodes went through.
type ClusterCounts struct {
	Moves     int `json:"moves"`     // begun by an operator
	Takeovers int `json:"takeovers"` // WALs that another broker than their own took over
	Zombies   int `json:"zombies"`   // pauses in the middle of a commit
	Splits    int `json:"splits"`    // leading controllers that were cut off from the others
	Still     int `json:"still"`     // of them with a clock that stood still
	Joined    int `json:"joined"`    // nodes that came while clients were at work
	Removed   int `json:"removed"`   // controllers that an operator took out of the quorum
	Blank     int `json:"blank"`     // nodes that came back without their disks
	Stolen    int `json:"stolen"`    // volumes that a cloud took from a machine that ran
	Notices   int `json:"notices"`
	Left      int `json:"left"`   // brokers that got a notice, and left no WAL to recover
	Drains    int `json:"drains"` // that an operator asked for
	Gone      int `json:"gone"`   // nodes that never came back
	Frozen    int `json:"frozen"` // nodes in trouble for ever
	Fenced    int `json:"fenced"` // brokers that registered again in their process
	Spoilt    int `json:"spoilt"` // WALs of dead brokers that were damaged, beyond the promise

	RaftPromises int `json:"raft_promises,omitempty"` // Raft messages that were checked against their sender's disk

	Elastic ElasticCounts `json:"elastic,omitzero"`
}

// Frozen is a node that stays in trouble for ever when everything else is healed.
type Frozen struct {
	Node string `json:"node"` // the name of its machine
	How  Freeze `json:"how"`
}

// StrikeKind says what befalls nodes. The words stand in plans; never change them.
type StrikeKind string

// The strikes.
const (
	StrikeKill   StrikeKind = "kill"   // the machine dies at an I/O call
	StrikeStop   StrikeKind = "stop"   // the node is stopped in order
	StrikeNotice StrikeKind = "notice" // the node is told that its machine goes; after Grace it is gone
	StrikeMove   StrikeKind = "move"   // somebody asks for the partition to be moved to the node
	StrikeDrain  StrikeKind = "drain"  // somebody asks for the node to be drained
	StrikeSplit  StrikeKind = "split"  // who leads the controllers, with these nodes, is cut off for Grace
	StrikeRemove StrikeKind = "remove" // the node stops for ever, and its controller leaves the quorum
	StrikeBlank  StrikeKind = "blank"  // the machine dies, and another comes with its name and none of its own disks
	StrikeRot    StrikeKind = "rot"    // the machine dies, and a frame that only its WAL has is damaged
	StrikeVanish StrikeKind = "vanish" // the machine dies, and none of its connections is reset
	StrikeZombie StrikeKind = "zombie" // the machine is paused for Grace in the middle of its next commit to its WAL
	StrikeRefuse StrikeKind = "refuse" // for Grace, a firewall refuses all connections between the node and the others
)

// StrikeWhere says before what a broker is paused. The words stand in plans; never change them.
type StrikeWhere string

// The points of a commit, and one of a takeover.
const (
	BeforeWrite  StrikeWhere = "write"  // a request is on the way to it, and not in the ring
	BeforeSync   StrikeWhere = "sync"   // it is, and is not durable
	BeforeFence  StrikeWhere = "fence"  // it is durable, and the fence word is not read yet
	BeforeAnswer StrikeWhere = "answer" // all was well, and the client does not know
	BeforeAttach StrikeWhere = "attach" // it takes over the WAL of another, and has not read its fence word yet
)

// Strike is what is done to nodes at a time, in a replay as in the run that drew it.
type Strike struct {
	At    time.Duration `json:"at_ns"` // since the clients began
	Kind  StrikeKind    `json:"strike"`
	Nodes []string      `json:"nodes"`             // machines by name; of a split: on the leader's side
	Back  time.Duration `json:"back_ns,omitempty"` // after which a supervisor starts it again; 0 = never
	Calls uint64        `json:"calls,omitempty"`   // of a kill: so many I/O calls later
	// After is, of a kill: after the effect of that call; of a zombie: when the fence is read, not before the sync; of a
	// move: by the request of Kafka for it; of a refusal: the node's own dials get through again at once.
	After bool          `json:"after,omitempty"`
	Grace time.Duration `json:"grace_ns,omitempty"` // of a blank: the other controllers are down for so long
	Pick  uint64        `json:"pick,omitempty"`     // of rot: which frame, and how
	Slow  bool          `json:"slow,omitempty"`     // of a zombie or a split's leader: its clock runs at about half speed
	Still bool          `json:"still,omitempty"`    // of a zombie: its clock stands still meanwhile

	// Partition is, in the judged topic: of a move, the one that moves; of a zombie without nodes, the one whose owner it
	// is to be.
	Partition int32 `json:"partition,omitempty"`
	// Topic replaces the judged topic in a move that After does not mark, and for a zombie. Partition wraps at its
	// partition count.
	Topic string `json:"topic,omitempty"`
	// Where is, of a zombie, before what of a commit; "" leaves that to After.
	Where StrikeWhere `json:"where,omitempty"`
}

// ForEver tells whether the strike takes its nodes away for ever.
func (s *Strike) ForEver() bool {
	return s.Back == 0 &&
		(s.Kind == StrikeKill || s.Kind == StrikeNotice || s.Kind == StrikeRemove || s.Kind == StrikeVanish)
}

// Struck is a strike that was carried out.
type Struck struct {
	At     host.Time
	Node   string // the machine that it hit
	Strike Strike
}
