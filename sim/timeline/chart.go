package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Group is a heading of lanes.
type Group string

// The groups.
const (
	Faults     Group = "Faults"
	Clients    Group = "Clients"
	Partitions Group = "Partitions"
	Nodes      Group = "Nodes and their WALs"
	Store      Group = "Object store"
)

// groupOrder begins with what became of the service, so that the first screen has it, and then gives the causes.
var groupOrder = []Group{Partitions, Nodes, Faults, Clients, Store}

// Style says what an item is. assets/styles.js has the shape and the legend of each.
type Style string

// The styles.
const (
	Fault      Style = "fault"
	Succeeded  Style = "succeeded" // a request
	Failed     Style = "failed"    // a request that was refused
	Unknown    Style = "unknown"   // a request without a definite outcome
	Read       Style = "read"      // a request that returned records
	Note       Style = "note"      // a log line, or anything else that a client did
	Leader     Style = "leader"
	Leaderless Style = "leaderless"
	Ack        Style = "ack"
	Gap        Style = "gap"
	Running    Style = "running"
	Death      Style = "death"
	Event      Style = "event" // a start, a fencing, a takeover or the like
	Write      Style = "write" // to a WAL
	Pending    Style = "pending"
	Upload     Style = "upload"
	Commit     Style = "commit" // of an upload to the metadata
	Delete     Style = "delete"
)

// Role is an item's part in a failure.
type Role int

// The roles.
const (
	Unrelated Role = iota
	Context        // it becomes a step if it is near an involved item
	Involved
)

// Item is an instant or a period in a lane.
type Item struct {
	From    time.Duration `json:"from"`
	To      time.Duration `json:"to"` // Lane.Add raises it to From, so an instant needs none
	Style   Style         `json:"style"`
	Label   string        `json:"label,omitempty"` // a word to write on it
	Text    string        `json:"text"`            // a sentence that names the actor
	Records []string      `json:"records,omitempty"`
	Role    Role          `json:"role,omitempty"`
}

// Moment is when the item's sentence is true: records are read with the response, and all else counts from its start.
func (i *Item) Moment() time.Duration {
	if i.Style == Read {
		return i.end()
	}
	return i.From
}

func (i *Item) end() time.Duration { return max(i.From, i.To) }

// Point is the value of a Level from a time on.
type Point struct {
	At    time.Duration `json:"at"`
	Value int64         `json:"value"`
}

// Level is a quantity that changes over time.
type Level struct {
	Style  Style   `json:"style"`
	Unit   string  `json:"unit"`   // such as "records pending upload"
	Points []Point `json:"points"` // in the order of time
}

// Lane is a row of the chart.
type Lane struct {
	Group Group  `json:"group"`
	Name  string `json:"name"`
	About string `json:"about,omitempty"` // explains the name, in the legend
	// IsMinor hides the lane until the reader asks for all, unless it has a step or the selected record.
	IsMinor bool `json:"isMinor,omitempty"`
	// Summary names a lane of the same group that shows the items of this minor one, and of others, until then.
	Summary string `json:"summary,omitempty"`
	Items   []Item `json:"items,omitempty"`
	Level   *Level `json:"level,omitempty"`
}

// textLimit bounds an item's text in bytes. An application may log a whole message.
const textLimit = 1000

// Add appends an item.
func (l *Lane) Add(item Item) {
	item.To = max(item.From, item.To)
	item.Text = Shorten(item.Text, textLimit)
	l.Items = append(l.Items, item)
}

// Step is a numbered moment of the chart.
type Step struct {
	At    time.Duration `json:"at"`
	Lane  string        `json:"lane,omitempty"` // "" if it concerns all lanes
	Group Group         `json:"group,omitempty"`
	Text  string        `json:"text"`
	Style Style         `json:"style,omitempty"`
	Role  Role          `json:"role,omitempty"`
	// IsFailure marks the moment at which the failure was found.
	IsFailure bool `json:"isFailure,omitempty"`
}

// Period is a part of a run.
type Period struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
}

// Chart is a run as lanes. Its times count from any origin.
type Chart struct {
	Clock  string  `json:"clock"` // what the axis measures, such as "simulated time"
	Whole  Period  `json:"whole"`
	Focus  *Period `json:"focus,omitempty"`  // shown first; nil shows the whole run
	Record string  `json:"record,omitempty"` // followed first
	Lanes  []*Lane `json:"lanes"`
	Steps  []Step  `json:"steps,omitempty"` // in the order of time

	byName map[laneKey]*Lane
}

type laneKey struct {
	group Group
	name  string
}

// Lane returns a lane, and adds it if it is new.
func (c *Chart) Lane(group Group, name string) *Lane {
	if c.byName == nil { // also after the chart has come from another process
		c.byName = map[laneKey]*Lane{}
		for _, l := range c.Lanes {
			c.byName[laneKey{l.Group, l.Name}] = l
		}
	}
	key := laneKey{group, name}
	if c.byName[key] == nil {
		c.byName[key] = &Lane{Group: group, Name: name}
		c.Lanes = append(c.Lanes, c.byName[key])
	}
	return c.byName[key]
}

// Items yields every item with its lane.
func (c *Chart) Items(yield func(*Lane, *Item) bool) {
	for _, l := range c.Lanes {
		for i := range l.Items {
			if !yield(l, &l.Items[i]) {
				return
			}
		}
	}
}

// sort orders the lanes by group and name, and their items by time.
func (c *Chart) sort() {
	slices.SortStableFunc(c.Lanes, func(a, b *Lane) int {
		byGroup := cmp.Compare(slices.Index(groupOrder, a.Group), slices.Index(groupOrder, b.Group))
		return cmp.Or(byGroup, cmp.Compare(padNumbers(a.Name), padNumbers(b.Name)))
	})
	for _, l := range c.Lanes {
		slices.SortStableFunc(l.Items, func(a, b Item) int { return cmp.Compare(a.From, b.From) })
	}
}

// padNumbers returns a key by which "client 9" sorts before "client 10".
func padNumbers(name string) string {
	var key strings.Builder
	for name != "" {
		rest := strings.TrimLeft(name, "0123456789")
		if rest == name {
			key.WriteByte(name[0])
			name = name[1:]
			continue
		}
		fmt.Fprintf(&key, "%020s", name[:len(name)-len(rest)])
		name = rest
	}
	return key.String()
}
