//go:build integration && kafka

package zones

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestRackAwareJavaClientsStayLocalWithoutRouting(t *testing.T) {
	const topic, count = "events", 300
	j, c := compileJava(t), startCluster(t, len(zones), nil)
	admin := c.client("admin")
	placed := c.createTopic(admin, topic)
	protocols := []string{"classic", "consumer"}
	var members sync.WaitGroup
	t.Cleanup(members.Wait)
	var consumed atomic.Int64
	for _, protocol := range protocols {
		for i, zone := range zones {
			// Only client.rack tells their zones. The ids do not sort like the zones, so ranges are not local by chance.
			id := fmt.Sprint((i+1)%len(zones), "-", zone)
			member := j.with("client.rack="+zone, "group.protocol="+protocol)
			e := endpoint{servers: c.Bootstrap(), id: id, topic: topic, group: protocol}
			members.Go(func() {
				c.report(member.consume(t, e, func(at position, value string) {
					consumed.Add(1)
					if placed[at.partition] != zone || value[:1] != zone {
						t.Errorf("%s: a record went from %.1s through %s to %s", protocol, value, placed[at.partition], zone)
					}
				}))
			})
		}
	}
	eventually(t, "both groups", func() error { return checkStable(t, kadm.NewClient(admin)) })

	produced := count * len(zones)
	m := c.during(func() {
		for _, zone := range zones {
			p, err := j.with("client.rack="+zone, "partitioner.rack.aware=true").
				produce(t, endpoint{servers: c.Bootstrap(), id: "zone=" + zone, topic: topic})
			check(t, err)
			check(t, p.send(slices.Repeat([]record{{value: strings.Repeat(zone, largePadding)}}, count)))
			p.close()
		}
		eventually(t, "the records", func() error {
			if got := int(consumed.Load()); got != produced*len(protocols) {
				return fmt.Errorf("%d were consumed", got)
			}
			return nil
		})
	})
	check(t, m.checkLocal(t, float64(produced*(1+len(protocols))*largePadding)))
}

func checkStable(t *testing.T, admin *kadm.Client) error {
	classic, err := admin.DescribeGroups(t.Context(), "classic")
	if g := classic["classic"]; g.State != "Stable" || len(g.Members) != len(zones) {
		return fmt.Errorf("%+v (error: %v)", g, err)
	}
	consumer, err := admin.DescribeConsumerGroups(t.Context(), "consumer")
	if g := consumer["consumer"]; g.State != "Stable" || len(g.Members) != len(zones) {
		return fmt.Errorf("%+v (error: %v)", g, err)
	}
	return nil
}

// The other tests require the metrics to be low, which a meter that misses bytes would pass.
func TestBytesThatCrossZonesAreCountedOnce(t *testing.T) {
	c := startCluster(t, len(zones), settings{"mqtt-listen": fmt.Sprint("127.0.0.1:", *basePort+routingOffset)})
	near := func(what string, got, want float64) {
		if math.Abs(got-want) > want/20 {
			t.Errorf("%s: %.0f bytes, want %.0f", what, got, want)
		}
	}
	c.createTopic(c.client("admin"), "events")
	m := c.during(func() { c.roundTrip("events", "zone=a") })
	near("Kafka in its zone", m.clients("same"), roundTripBytes/3)
	near("Kafka across zones", m.clients("other"), roundTripBytes*2/3)

	// A node learns the racks of its peers periodically, and until then counts their bytes as unknown.
	eventually(t, "the racks of all peers", func() error {
		if heartbeats := c.during(func() { time.Sleep(time.Second) }); heartbeats.nodes("unknown") > 0 {
			return fmt.Errorf("%.0f bytes went to an unknown zone", heartbeats.nodes("unknown"))
		}
		return nil
	})

	// One partition stores the MQTT topic, so two of the three brokers forward to another zone.
	const messages, size = 10, 500_000
	m = c.during(func() {
		for _, n := range c.Nodes() {
			client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + n.MQTT).SetClientID("sensor,zone=a"))
			await := func(token mqtt.Token) {
				token.Wait()
				check(t, token.Error())
			}
			await(client.Connect())
			for range messages {
				await(client.Publish("readings", 1, false, make([]byte, size)))
			}
			client.Disconnect(100)
		}
	})
	near("MQTT in its zone", m.clients("same"), messages*size)
	near("MQTT across zones", m.clients("other"), 2*messages*size)
	near("forwarded", m.nodes("other"), 2*messages*size)
}
