package report

import (
	"slices"
	"strings"
)

// claimGroup is a row of the report's first screen.
type claimGroup struct {
	ID, Title string
	claims    []string // by ID
}

// claimGroups has every claim once. A quick report passes only if it exercised the whole first group.
var claimGroups = []claimGroup{
	{"log", "Linearizability through crashes, spot releases and reassignments",
		[]string{"reads", "state", "offsets", "durable", "idempotent", "failover", "spot", "moves", "fencing", "raft"}},
	{"transactions", "Transactions", []string{"atomic", "isolation", "stable"}},
	{"storage", "Object storage, corruption, retention and restore",
		[]string{"store", "corruption", "accepted-loss", "compaction", "retention", "merging", "restore",
			"backup", "undelete", "lost-objects", "diskless", "zonal-stores", "import"}},
	{"clients", "Kafka's groups and producers", []string{"assignments", "shares", "churn", "growth"}},
	{"protocols", "Delivery over SQS, MQTT, AMQP and RocketMQ",
		[]string{"queues", "mqtt", "amqp", "rocketmq", "remoting", "half-messages", "interop", "delivery"}},
	{"access", "Tenants", []string{"tenants", "tenant-protocols"}},
	{"operations", "Scaling, network cuts and zones",
		[]string{"calm", "loans", "scale-in", "service", "zones", "locality", "zone-loss"}},
}

// assessedGroup is a group with the evidence for its claims.
type assessedGroup struct {
	claimGroup
	Claims []assessment
}

func assessGroups(e *Evidence) []assessedGroup {
	all := assess(e)
	var list []assessedGroup
	for _, g := range claimGroups {
		group := assessedGroup{claimGroup: g}
		for _, id := range g.claims {
			i := slices.IndexFunc(all, func(a assessment) bool { return a.ID == id })
			group.Claims = append(group.Claims, all[i])
		}
		list = append(list, group)
	}
	return list
}

// Status is the worst status of the group's claims.
func (g assessedGroup) Status() status {
	switch {
	case g.count(statusFail) > 0:
		return statusFail
	case g.count(statusIncomplete) > 0:
		return statusIncomplete
	}
	return statusPass
}

// Tally counts the group's claims by status, as in "6 of 8 pass, 2 not exercised".
func (g assessedGroup) Tally() string {
	parts := []string{count(g.count(statusPass)) + " of " + count(len(g.Claims)) + " pass"}
	var labels []string
	for _, a := range g.Claims {
		if a.Status() != statusPass {
			labels = append(labels, a.Label())
		}
	}
	slices.Sort(labels)
	for len(labels) > 0 {
		rest := slices.DeleteFunc(slices.Clone(labels), func(label string) bool { return label == labels[0] })
		parts = append(parts, count(len(labels)-len(rest))+" "+labels[0])
		labels = rest
	}
	return strings.Join(parts, ", ")
}

func (g assessedGroup) count(s status) (n int) {
	for _, a := range g.Claims {
		if a.Status() == s {
			n++
		}
	}
	return n
}
