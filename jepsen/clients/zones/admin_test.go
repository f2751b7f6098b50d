//go:build integration && kafka

package zones

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/launch"
)

var fallbackID = regexp.MustCompile(`\b100000000\d\b`)

// Every client here, weir's own included, gets its zone from its address.
func TestAdministrationUnderSubnets(t *testing.T) {
	c := startCluster(t, len(zones), routed(settings{"zone-subnets": "a=127.0.0.0/8"}))
	admin := c.client("admin")
	c.awaitRoutes(admin, "a")
	var names []string // enough for every broker to coordinate some
	for i := range 6 {
		name := fmt.Sprint("orders-", i)
		names = append(names, name)
		c.createTopic(admin, name)
		c.routedRoundTrip(name, "app")
		_, _, err := c.client("app", kgo.TransactionalID(name)).ProducerID(t.Context())
		check(t, err)
	}
	c.requireListedOnce(admin, names)
	c.requireConnectionsListedOnce()

	requireOnce := func(what, out string, wanted ...string) {
		notOnce := func(s string) bool { return strings.Count(out, s) != 1 }
		if fallbackID.MatchString(out) || slices.ContainsFunc(wanted, notOnce) {
			t.Errorf("%s: want each of %q once, and no fallback broker:\n%s", what, wanted, out)
		}
	}
	run := func(args string, wanted ...string) {
		requireOnce(args, c.weir("hello\n", args+" -b "+c.Bootstrap()[1]), wanted...)
	}
	run("topic list", names...)
	run("group list", names...)
	run("topic describe orders-0", "partitions 6")
	run("group describe orders-0", "Stable")
	run("config describe", "--group-initial-rebalance-delay")
	run("topic create notes --partitions 1")
	run("topic move notes 0 3")
	run("produce notes")
	run("consume notes --count 1", "hello")
	run("topic delete notes")
	for path, wanted := range map[string][]string{
		"user/topics": names, "user/groups": names, "api/nodes": {`"rack":"b"`}, "user/transactions": nil,
		"user/partitions?topic=orders-0": {`"partition":5`}, "user/members?group=orders-0": {`"app"`},
		"user/records?topic=orders-0": {`"partition":5,"offset":0`}, "user/connections": nil,
	} {
		requireOnce(path, c.get(2, "/console/"+path), wanted...)
	}
	tools := map[string]string{"consumer.group.ConsumerGroupCommand": "--list", "TransactionsCommand": "list"}
	for tool, verb := range tools {
		out, err := launch.Java(launch.SmallJVM(), kafkaJars, "off",
			"org.apache.kafka.tools."+tool, "--bootstrap-server", c.Bootstrap()[1], verb).CombinedOutput()
		requireOnce(tool, string(out), names...)
		check(t, err)
	}
	c.requireMeasuredBill()
}

// requireListedOnce reads each broker's own response, because client libraries may merge duplicates.
func (c *cluster) requireListedOnce(admin *kgo.Client, names []string) {
	var got, want []string
	for _, name := range names {
		want = append(want, "group "+name, "transaction "+name)
		for p := range partitions {
			want = append(want, fmt.Sprint("log ", name, "/", p))
		}
	}
	for _, req := range []kmsg.Request{
		kmsg.NewPtrListGroupsRequest(), kmsg.NewPtrListTransactionsRequest(), kmsg.NewPtrDescribeLogDirsRequest(),
	} {
		shards := admin.RequestSharded(c.t.Context(), req)
		if len(shards) != len(c.Nodes())+len(zones)-1 {
			c.t.Errorf("%T went to %d brokers, want all and the fallbacks of those in other zones", req, len(shards))
		}
		for _, shard := range shards {
			check(c.t, shard.Err)
			got = append(got, listed(shard.Resp)...)
		}
	}
	got = slices.DeleteFunc(got, func(s string) bool { return strings.HasPrefix(s, "log __") })
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.t.Errorf("listed %q, want %q", got, want)
	}
}

func listed(response kmsg.Response) (items []string) {
	switch resp := response.(type) {
	case *kmsg.ListGroupsResponse:
		for _, g := range resp.Groups {
			items = append(items, "group "+g.Group)
		}
	case *kmsg.ListTransactionsResponse:
		for _, s := range resp.TransactionStates {
			items = append(items, "transaction "+s.TransactionalID)
		}
	case *kmsg.DescribeLogDirsResponse:
		for _, dir := range resp.Dirs {
			for _, topic := range dir.Topics {
				for _, p := range topic.Partitions {
					items = append(items, fmt.Sprint("log ", topic.Topic, "/", p.Partition))
				}
			}
		}
	}
	return items
}

// requireConnectionsListedOnce would find a tunnel that is listed at its entry too, where the client has no name.
func (c *cluster) requireConnectionsListedOnce() {
	type connection struct{ Address, Zone, Client string }
	var rows []connection
	check(c.t, json.Unmarshal([]byte(c.weir("", "connection list --json -b "+c.Bootstrap()[0])), &rows))
	if !slices.ContainsFunc(rows, func(r connection) bool { return r.Client == "app" }) {
		c.t.Errorf("the application is missing from %v", rows)
	}
	for _, r := range rows {
		if r.Zone != "a" || r.Client != "" && slices.Contains(rows, connection{r.Address, r.Zone, ""}) {
			c.t.Errorf("%+v is listed twice, or is not in zone a", r)
		}
	}
}

func (c *cluster) requireMeasuredBill() {
	client := c.client("app", kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic("orders-0"))
	go func() {
		for c.t.Context().Err() == nil {
			c.report(client.ProduceSync(c.t.Context(), kgo.SliceRecord(make([]byte, roundTripValue))).FirstErr())
		}
	}()
	type report struct {
		Weir  map[string]float64
		Usage struct {
			Requests struct{ Put, Get float64 }
			Relay    struct{ Put, Get float64 } `json:"relay_requests"`
		}
		Warnings []string `json:"zone_warnings"`
	}
	bill := func(flags string) (r report) {
		check(c.t, json.Unmarshal([]byte(c.weir("", "cost --json --duration 3s --http "+c.Nodes()[0].HTTP+flags)), &r))
		return r
	}
	measured, assumed := bill(""), bill(" --zones 3")
	if crossed := measured.Weir["cross_zone"]; crossed == 0 || crossed > assumed.Weir["cross_zone"]/10 {
		c.t.Errorf("the measured bill is %v, and that for an even spread %v", measured.Weir, assumed.Weir)
	}
	// A request in flight is in only one of the two counts.
	if u := measured.Usage; u.Relay.Put == 0 || u.Relay.Get == 0 || u.Requests.Get < u.Relay.Get/2 {
		c.t.Errorf("relay requests are not billed: %+v", u)
	}
	if len(measured.Warnings) > 0 {
		c.t.Errorf("every zone is known, but: %q", measured.Warnings)
	}
}
