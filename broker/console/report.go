package console

import (
	"fmt"
	"hash/fnv"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/rpc"
)

// ReportMethod asks a node for its Report. The request is empty and the response is JSON.
const ReportMethod = rpc.BulkMethod | 28

// Limits of one Report.
const (
	GroupsMax  = 10_000
	MembersMax = 20_000
	OffsetsMax = 100_000
	MovesMax   = 1000
	TenantsMax = 20_000
	nameMax    = 256 // bytes
)

// Report is what one node contributes to the console.
type Report struct {
	Usage       cost.Reading  `json:"usage"`
	Health      health.Report `json:"health"`
	Controllers []api.Member  `json:"controllers,omitempty"` // from a controller of a cluster
	Leader      *LeaderReport `json:"leader,omitempty"`      // from the controller leader
	Broker      *BrokerReport `json:"broker,omitempty"`      // from a started broker
}

// LeaderReport is the state of the balancer and the autoscaler.
type LeaderReport struct {
	Balancer   string               `json:"balancer"`
	Moves      []balance.MoveRecord `json:"moves"`
	Autoscaler scale.Status         `json:"autoscaler"`
}

// BrokerReport is a broker's load, partitions and groups.
type BrokerReport struct {
	Capacity    float64          `json:"capacity"` // network bytes per second
	ObjectWAL   bool             `json:"objectWal"`
	Connections int64            `json:"connections"`
	BytesIn     int64            `json:"bytesIn"`
	BytesOut    int64            `json:"bytesOut"`         // to the clients of all protocols
	Egress      int64            `json:"egress,omitempty"` // bytes that count against Capacity
	Pending     int64            `json:"pending"`          // bytes pending upload
	WALUsed     float64          `json:"walUsed"`          // fraction of the capacity
	Produce     Histogram        `json:"produce"`
	WALCommit   Histogram        `json:"walCommit"`
	Ends        map[uint64]int64 `json:"ends"` // high watermarks, by stream
	Listeners   []ListenerReport `json:"listeners,omitempty"`
	Tenants     []Tenant         `json:"tenants,omitempty"` // of the whole cluster, from one broker
	Groups
}

// ListenerReport is one of a broker's client listeners. Messages are not counted for Kafka's.
type ListenerReport struct {
	Protocol    string `json:"protocol"`
	Address     string `json:"address"`
	Connections int64  `json:"connections"`
	MessagesIn  int64  `json:"messagesIn"`
	MessagesOut int64  `json:"messagesOut"`
}

// Groups is the groups that a broker coordinates, and the offsets that it stores.
type Groups struct {
	Groups    []Group        `json:"groups"`
	Offsets   []GroupOffsets `json:"offsets"`
	Truncated bool           `json:"truncated"` // a limit was reached
	Loading   bool           `json:"loading"`   // the coordinator could not list its groups
}

// Group is a classic, consumer or share group.
type Group struct {
	ID      string   `json:"id"`
	Type    string   `json:"type"`
	State   string   `json:"state"`
	Size    int      `json:"size"`
	Members []Member `json:"members"` // fewer than Size past MembersMax
}

// Member is a member of a group.
type Member struct {
	Group  string `json:"group,omitempty"` // empty in a Report
	ID     string `json:"member"`
	Client string `json:"client"`
	Host   string `json:"host"`
}

// GroupOffsets is a group's progress in one topic.
type GroupOffsets struct {
	Group     string     `json:"group"`
	Type      string     `json:"type"`
	Topic     string     `json:"topic"`
	Positions []Position `json:"positions"`
}

// Position is a committed offset or a share group's start offset. Finished counts the offsets above both it and the log
// start that need no consumer.
type Position struct {
	Partition int32 `json:"p"`
	Offset    int64 `json:"o"`
	Finished  int64 `json:"f,omitempty"`
	// Uncommitted says that the group has no offset in the partition. Offset is then the log start.
	Uncommitted bool `json:"u,omitempty"`
}

// Name makes a client's string valid UTF-8 of bounded length. One that it changes gets a hash, to stay distinct.
func Name(s string) string {
	if len(s) <= nameMax && utf8.ValidString(s) {
		return s
	}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(s)) // a hash does not fail
	return fmt.Sprintf("%s…%016x", strings.ToValidUTF8(s[:min(len(s), nameMax)], "?"), hash.Sum64())
}
