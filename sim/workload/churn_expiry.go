package workload

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	defaultProducerExpiration = 24 * time.Hour
	// producerClockGuard is how long a producer is remembered even if a wall clock jumps (rule 64).
	producerClockGuard = 10 * time.Minute
	// retryTransit is how long faults may hold a retry up on its way to the partition.
	retryTransit = 12 * time.Second
)

// DrawProducerExpiration gives some runs with churners an expiration of seconds. It must follow the other draws. An
// outage or a restore would hold retries up for longer, and the flags of a broker that is away keep the cluster from
// lowering a setting.
func (s *Settings) DrawProducerExpiration(seed uint64) {
	if len(s.clientsIn(RoleChurner)) == 0 || s.Outage != (OutageSettings{}) || s.Mistakes.RestoreAt != 0 {
		return
	}
	if c := s.Cluster; c != nil && (len(c.Frozen) > 0 || c.Fleet != nil || slices.ContainsFunc(c.Strikes, loses)) {
		return
	}
	s.Node.ProducerExpiration = between(stream(seed, "producer expiration", 0), 2*retryTransit, 28*time.Second)
}

func loses(s Strike) bool { return s.ForEver() }

// SettingValues returns the node's shared settings that have no field in its configuration.
func (n *NodeSettings) SettingValues() map[clustersettings.ID]int64 {
	values := map[clustersettings.ID]int64{}
	if n.ProducerExpiration != 0 {
		values[clustersettings.ProducerIDExpiration] = n.ProducerExpiration.Milliseconds()
	}
	if n.DeletedRetention != 0 {
		values[clustersettings.DeletedTopicRetention] = n.DeletedRetention.Milliseconds()
	}
	if budget, err := n.walBudget(); err == nil && budget != clustersettings.BudgetAuto {
		values[clustersettings.WALBudget] = budget
	}
	return values
}

// mustRemember reports whether p's partition must still know it when a request that is sent now arrives.
func (r *churnRun) mustRemember(p *idleProducer) bool {
	expiration := cmp.Or(r.c.settings.Node.ProducerExpiration, defaultProducerExpiration)
	clocks := r.c.brokerClockError(p.wrote)
	atLeast := max(expiration-clocks.Ahead-clocks.Behind, min(expiration, producerClockGuard))
	return r.c.w.Now().Sub(p.wrote)+retryTransit < atLeast
}

// awaitExpiry requires the producer that has been idle longest to expire, and a recent one of its partition to stay.
func (r *churnRun) awaitExpiry() error {
	idle := slices.DeleteFunc(slices.Clone(r.idle), func(p *idleProducer) bool { return p.busy })
	if r.c.settings.Node.ProducerExpiration == 0 || len(idle) == 0 {
		return nil
	}
	oldest := slices.MinFunc(idle, func(a, b *idleProducer) int { return cmp.Compare(a.wrote, b.wrote) }).recent[0]
	var recent *idleProducer
	return r.c.eventually("expire an idle producer", func(a *actor, sc *host.Scope) error {
		if recent == nil || !r.mustRemember(recent) {
			p := &idleProducer{}
			op := Op{Idempotent: true, Patience: requestTimeout, Retries: retriesMax, Batches: []Batch{{Records: []int{20}}}}
			if !p.write(a, sc, &op, oldest.Index) {
				return errors.New("produce failed")
			}
			recent = p
		}
		if err := a.lacksProducer(sc, oldest.Partition, oldest.ProducerID); err != nil {
			return errors.Join(err, a.h.Sleep(sc, time.Second))
		}
		if !r.mustRemember(recent) || !r.retry(a, sc, &recent.recent[0]) {
			return errors.New("the retry of a recent producer failed")
		}
		r.c.exercised.Add(WorkProducersExpired, 1)
		return nil
	})
}

// lacksProducer returns nil if DescribeProducers succeeds and does not list a producer.
func (a *actor) lacksProducer(sc *host.Scope, p check.Partition, id int64) error {
	req := &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Index}}},
	}
	resp, x := callAt(a, sc, destination{partition: p}, req, func(resp *kmsg.DescribeProducersResponse) int16 {
		return resp.Topics[0].Partitions[0].ErrorCode
	}, retriesMax)
	if !a.succeeded(x) {
		return fmt.Errorf("DescribeProducers: code %d", x.code)
	}
	for _, active := range resp.Topics[0].Partitions[0].ActiveProducers {
		if active.ProducerID == id {
			return fmt.Errorf("%s still has producer %d", p, id)
		}
	}
	return nil
}
