package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/rpc"
)

// reject has a firewall at p refuse its connections with the other nodes, in both directions.
func (c *crowd) reject(p *peer, d time.Duration) {
	for _, other := range c.list {
		if other != p {
			p.m.RefuseDials(other.m.Name(), d)
			p.m.RejectOwnDials(other.m, d)
		}
	}
}

// rejectUntilFenced rejects p for less than a lease, which gets it fenced although it runs.
func (c *crowd) rejectUntilFenced(p, witness *peer) {
	c.t.Helper()
	epoch, _ := p.node.Lease()
	c.reject(p, time.Second)
	c.until(time.Second, "it is fenced within its lease", func() (fenced bool) {
		witness.node.Controller().Read(func(s *metadata.State) { fenced = s.Fenced(p.id, epoch) })
		return fenced
	})
}

func TestALeaderThatIsCutOffFencesNobody(t *testing.T) {
	for _, controllers := range []int{1, 3} {
		cluster := startWithControllers(t, stores{data: "data"}, controllers)
		cluster.pass(5 * time.Second)
		for length := 50 * time.Millisecond; length < time.Second; length += 50 * time.Millisecond {
			var leader *peer
			cluster.until(time.Minute, "all serve under a leader", func() bool {
				for _, p := range cluster.list[:controllers] {
					leads, _ := p.node.Controller().Leads()
					if leads {
						leader = p
					}
				}
				return leader != nil && cluster.serve()
			})
			before := map[*peer]int64{}
			for _, p := range cluster.list {
				before[p], _ = p.node.Lease()
			}
			cluster.reject(leader, length)
			cluster.pass(5 * time.Second)
			for _, p := range cluster.list {
				epoch, _ := p.node.Lease()
				require.True(t, p == leader || epoch == before[p], "%s was fenced after a cut of %v", p.m.Name(), length)
			}
		}
	}
}

// The other brokers are idle, so their heartbeats are half a second apart. The cuts fall into each part of that time.
func TestAnEarlyFenceDoesNotWaitForTheNextHeartbeats(t *testing.T) {
	for phase := time.Duration(0); phase < 500*time.Millisecond; phase += 100 * time.Millisecond {
		cluster := newCrowd(t, 1, 3)
		for _, member := range cluster.list {
			member.cfg.ObjectWAL = true
			member.cfg.Tick = 100 * time.Millisecond
			member.cfg.Lease = 3 * time.Second
		}
		cluster.form()
		cluster.pass(5*time.Second + phase)
		leader, rejected := cluster.list[0], cluster.list[2]
		epoch, _ := rejected.node.Lease()
		cluster.reject(rejected, 2*time.Second)
		cluster.until(250*time.Millisecond, "the broker is fenced", func() (fenced bool) {
			leader.node.Controller().Read(func(s *metadata.State) { fenced = s.Fenced(rejected.id, epoch) })
			return fenced
		})
	}
}

func TestAFencedBrokerKeepsItsID(t *testing.T) {
	cluster := startWithControllers(t, stores{data: "data"}, 1)
	cluster.pass(5 * time.Second)
	controller, original := cluster.list[0], cluster.list[2]
	double := cluster.peer("n9", original.id)
	double.cfg.Roles, double.cfg.Join, double.cfg.ObjectWAL = rpc.RoleBroker, controller.cfg.Join, true
	double.stores = original.stores
	cluster.rejectUntilFenced(original, controller)
	cluster.boot(double)
	cluster.until(time.Minute, "one of them ends", func() bool { return double.ended != nil || original.ended != nil })
	require.NoError(t, original.ended)
	require.ErrorIs(t, double.ended, node.ErrNodeTaken)
}

// prepareAbandoning stops the third node, and sets it up as if the WAL store were lost, which the others still use.
func prepareAbandoning(cluster *crowd) (abandoner *peer) {
	abandoner = cluster.list[2]
	abandoner.cfg.AbandonWALStore = walStoreOf(abandoner.node).ID
	require.NoError(cluster.t, cluster.stop(abandoner)[0])
	abandoner.stores = stores{data: "data"}
	return abandoner
}

func TestAFencedWriterKeepsItsWALStore(t *testing.T) {
	cluster := startWithControllers(t, separate, 1)
	controller, writer := cluster.list[0], cluster.list[1]
	require.NoError(t, cluster.stop(controller)[0])
	controller.stores = stores{data: "data", previous: "a"}
	cluster.boot(controller)
	cluster.until(time.Minute, "it serves", cluster.serve)
	abandoner := prepareAbandoning(cluster)
	cluster.boot(abandoner)
	cluster.pass(2 * time.Second)
	cluster.rejectUntilFenced(writer, controller)
	cluster.until(time.Minute, "it is decided", func() bool { return abandoner.node != nil || abandoner.ended != nil })
	require.ErrorContains(t, abandoner.ended, "is running and has its WAL there")
}

func TestAWALThatIsOpenedAfterItsStoreWasAbandonedIsNotGivenUp(t *testing.T) {
	cluster := startWithControllers(t, separate, 1)
	controller, writer := cluster.list[0], cluster.list[1]
	abandoner := prepareAbandoning(cluster)
	require.NoError(t, cluster.stop(controller)[0])
	controller.cfg.Roles = rpc.RoleController
	cluster.boot(controller)
	cluster.pass(10 * time.Second)
	require.NoError(t, cluster.stop(writer)[0])
	cluster.boot(abandoner)
	cluster.until(time.Minute, "it starts", func() bool { return abandoner.node != nil })
	cluster.boot(writer)
	cluster.until(time.Minute, "the writer is back", func() bool { return writer.node != nil })
	cluster.list = []*peer{writer, abandoner, controller} // reassign asks the first
	cluster.reassign(0, writer.id)
	cluster.produce(writer, 0, "only in the WAL")

	cluster.kill(writer)
	cluster.pass(10 * time.Second)
	cluster.boot(writer)
	cluster.until(time.Minute, "the writer is back again", func() bool { return writer.node != nil })
	cluster.requireRecords(writer, 0, "to 0", "only in the WAL")
}
