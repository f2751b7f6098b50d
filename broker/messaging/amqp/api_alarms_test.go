package amqp_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
)

func TestAlarmChecksFailWhileTheWALStalls(t *testing.T) {
	server := testrig.NewObjectWALServer(t)
	server.Do(func(c *testrig.Client) {
		k := c.AMQP()
		k.Declare("q", "")
		requireChecks := func(want string, alarm bool) {
			for _, path := range []string{
				"health/checks/alarms", "health/checks/local-alarms", "healthchecks/node", "aliveness-test/%2F",
			} {
				k.API("GET", path, "", want)
			}
			k.API("GET", "health/checks/is-in-service", "", "200")
			k.API("GET", "nodes", "", fmt.Sprintf(`200 .*"disk_free_alarm":false,.*"mem_alarm":%t,`, alarm))
		}
		requireChecks(`200 {"status":"ok"}`, false)
		server.HoldWrites(10 * time.Second)
		publishMany(k, "q", 1, 10)
		k.Sleep(7 * time.Second)
		requireChecks(`503 .*"resource":"memory".*wal_stalled`, true)
		k.Sleep(10 * time.Second)
		requireChecks(`200 {"status":"ok"}`, false)
	})
}

func TestAlarmsOfAnotherBrokerFailOnlyTheClustersCheck(t *testing.T) {
	q := testrig.NewAMQPWithAPI(t, 2)
	q.Do(q.Via, func(c *testrig.Client) { c.CreateTopic(testrig.Topic, 1) })
	leader := q.Owner()
	q.Do(leader, func(c *testrig.Client) {
		k := c.AMQP()
		other := k.To(q.Other(leader)).AMQP()
		q.World.Inject(fault.Step{At: q.World.Now(), Kind: fault.StoreOutage, Target: sim.StoreNode, For: time.Hour})
		for i := 0; i < 300 && !leader.Broker.HealthFacts().WALFull; i++ {
			publishMany(k, testrig.Topic, 1, 10_000)
			k.Sleep(time.Second)
		}
		other.API("GET", "health/checks/local-alarms", "", "200")
		other.API("GET", "health/checks/alarms", "", `503 .*"resource":"disk".*wal_full`)
		other.API("GET", "nodes", "", `200 .*"disk_free_alarm":true`)
	})
}
