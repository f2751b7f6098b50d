package devdemo

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

const (
	rowFormat = "%5s  %9s  %7s  %6s  %8s  %s\n"

	// quietMax is the longest time without a line.
	quietMax = 10 * time.Second
)

// narrator prints a line for each event.
type narrator struct {
	out     io.Writer
	cluster *localcluster.Cluster
	traffic *traffic
	spot    map[int]bool // the spot brokers that it has announced, and that have not left
	former  map[int]bool // the ids of spot brokers that have left, which the cluster gives out again
	lost    int          // the broker whose replacement is next to join, or 0
	saidAt  time.Time
}

func newNarrator(out io.Writer, cluster *localcluster.Cluster, t *traffic) *narrator {
	n := &narrator{
		out: out, cluster: cluster, traffic: t, spot: spotBrokers(cluster), former: map[int]bool{}, saidAt: t.began,
	}
	printf(out, rowFormat, "TIME", "TRAFFIC", "BROKERS", "PAUSE", "VERIFIED", "EVENT")
	return n
}

// printf ignores errors, because the demo must still stop its nodes when nothing reads the output.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }

// spotBrokers returns the autoscaler's brokers that have joined and not yet exited.
func spotBrokers(cluster *localcluster.Cluster) map[int]bool {
	ids := map[int]bool{}
	for _, s := range cluster.Status() {
		if s.Instance != "" && s.ID != 0 && s.PID != 0 {
			ids[s.ID] = true
		}
	}
	return ids
}

func (n *narrator) say(event string) {
	n.saidAt = time.Now()
	elapsed := n.saidAt.Sub(n.traffic.began)
	verified, _ := n.traffic.totals()
	printf(n.out, rowFormat,
		fmt.Sprintf("%d:%02d", elapsed/time.Minute, elapsed%time.Minute/time.Second),
		fmt.Sprintf("%.1f MB/s", rateAt(elapsed)/1e6),
		fmt.Sprint(fixedNodes+len(n.spot)),
		fmt.Sprintf("%.1f s", n.traffic.takeLongestWait().Seconds()),
		fmt.Sprint(verified), event)
}

func (n *narrator) join(id int) {
	n.spot[id] = true
	n.say(describeJoin(id, n.lost, n.former[id]))
	n.lost = 0
}

func (n *narrator) leave(id int) {
	delete(n.spot, id)
	n.former[id] = true
}

// describeJoin announces a broker, which replaces lost unless that is 0.
func describeJoin(id, lost int, reusesID bool) string {
	switch {
	case reusesID && lost == 0:
		return fmt.Sprintf("the autoscaler has added a new spot broker, which takes the free id %d", id)
	case reusesID:
		return fmt.Sprintf("a new spot broker has replaced %d, and takes the free id %d", lost, id)
	case lost == 0:
		return fmt.Sprintf("the autoscaler has added spot broker %d", id)
	}
	return fmt.Sprintf("spot broker %d has replaced %d", id, lost)
}

// followFleet reports the brokers that have come and gone since its last call, or else the traffic now and then.
func (n *narrator) followFleet() {
	current := spotBrokers(n.cluster)
	for _, id := range slices.Sorted(maps.Keys(n.spot)) {
		if !current[id] {
			n.leave(id)
			n.say(fmt.Sprintf("the autoscaler has drained and removed spot broker %d", id))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(current)) {
		if !n.spot[id] {
			n.join(id)
		}
	}
	if time.Since(n.saidAt) < quietMax {
		return
	}
	if time.Since(n.traffic.began)%wavePeriod < wavePeriod/2 {
		n.say("the traffic rises")
	} else {
		n.say("the traffic falls")
	}
}
