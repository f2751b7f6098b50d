package workload

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
)

// importedSettings would refuse, restamp or remove nearly every record of the source if an import did not suspend them.
func importedSettings(topic string) map[string]string {
	settings := map[string]string{"max.message.bytes": "400", "message.timestamp.after.max.ms": fmt.Sprint(math.MaxInt64)}
	if topic == importedEvents {
		settings["retention.ms"] = "1"
		settings["message.timestamp.type"] = "LogAppendTime"
	} else {
		settings["cleanup.policy"] = "compact"
		settings["max.compaction.lag.ms"] = "1"
	}
	return settings
}

// request names all imported topics.
func (*importRun) request(op importwire.Op) importwire.Request {
	req := importwire.Request{Op: op}
	for _, name := range importedTopics {
		req.Topics = append(req.Topics, importwire.Change{Name: name})
	}
	return req
}

func sendImportRequest(a *actor, sc *host.Scope, req importwire.Request) ([]importwire.Topic, error) {
	defer a.c.asks()()
	resp, err := a.wire.do(sc, req.Kafka())
	if err != nil {
		return nil, err
	}
	topics, err := importwire.ResultOf(resp.(*kmsg.DescribeClusterResponse))
	if refusal, ok := errors.AsType[*manage.Error](err); ok {
		raced := refusal.Code == importwire.Conflict && req.Op != importwire.Create
		if refusal.Code != manage.Unavailable && !raced {
			a.c.fail(oracleImport, "%s: %s: %w", req.Op, refusal.Code, err)
		}
		if refusal.Code == manage.Unavailable && a.wire.guide != nil {
			a.wire.guide.turn()
		}
	}
	return topics, err
}

// ask sends a request that names all imported topics, and judges the state that it returns.
func (r *importRun) ask(a *actor, sc *host.Scope, req importwire.Request) ([]importwire.Topic, error) {
	wasPromoted := r.promoted
	topics, err := sendImportRequest(a, sc, req)
	if err != nil {
		return nil, err
	}
	if len(topics) != len(importedTopics) || topics[0].Phase != topics[1].Phase ||
		wasPromoted && topics[0].Phase != importwire.Promoted {
		err := fmt.Errorf("the topics change together, and a promotion is final, but %s returned %+v", req.Op, topics)
		r.c.fail(oracleImport, "%w", err)
		return nil, err
	}
	for i, p := range r.partitions {
		t := topics[i/importedPartitions]
		p.topicID = t.ID
		if t.Phase == importwire.Promoted {
			r.promoted = true
			p.judge(p.model.Promoted(t.Ends[p.Index]))
		} else if t.Ends != nil {
			p.judge(p.model.Copied(t.Ends[p.Index]))
		}
	}
	return topics, nil
}

// create makes the topics with one partition, and then adds the others.
func (r *importRun) create(a *actor, sc *host.Scope) error {
	for r.created < importedPartitions {
		req, count := r.request(importwire.Create), r.created+1
		for i := range req.Topics {
			t := &req.Topics[i]
			t.Source = importwire.Source{ClusterID: "kafka", TopicID: t.Name}
			t.Configs = importedSettings(t.Name)
			for _, p := range r.partitions[i*importedPartitions:][:count] {
				t.Starts = append(t.Starts, p.model.Start)
			}
		}
		if _, err := r.ask(a, sc, req); err != nil {
			return err
		}
		r.created = max(r.created, count)
	}
	return nil
}

// operate is one operation of the promoter. It leaves no seal behind, unless a fault interrupts it.
func (r *importRun) operate(a *actor, sc *host.Scope, rng *rand.Rand) {
	switch {
	case r.c.w.Now().Sub(r.c.began) >= r.promoteAt:
		r.promoteBehindAppend(a, sc, rng)
	case rng.IntN(3) == 0:
		r.appendBehindSeal(a, sc, rng)
	}
	_, _ = r.ask(a, sc, r.request(importwire.Resume)) // the next operation tries again
}

// promoteBehindAppend asks for a promotion while an append is on its way, on another connection.
func (r *importRun) promoteBehindAppend(a *actor, sc *host.Scope, rng *rand.Rand) {
	p := pick(rng, r.partitions...)
	end, err := p.position(a, sc)
	if err != nil {
		return
	}
	leader := new(a.wire.to(a.wire.line.addr))
	defer leader.drop()
	fetched := p.model.Fetch(rng, end, 2)
	req := p.appendRequest(fetched)
	err = leader.send(sc, req)
	_ = r.promote(a, sc, rng.IntN(2) == 0) // the next operation tries again
	if err != nil {
		return
	}
	if resp, err := leader.receive(sc, req); err == nil {
		p.appended(a, fetched, resp)
	}
}

// promote expects the ends that weir has reported so far.
func (r *importRun) promote(a *actor, sc *host.Scope, force bool) error {
	req := r.request(importwire.Promote)
	req.Force = force
	for i, p := range r.partitions {
		t := &req.Topics[i/importedPartitions]
		t.Ends = append(t.Ends, p.model.Durable())
		t.Holds = append(t.Holds, p.model.Hold)
		p.model.MayBePromoted = true
	}
	topics, err := r.ask(a, sc, req)
	for i, t := range topics {
		if t.Phase != importwire.Promoted || !force && !slices.Equal(t.Ends, req.Topics[i].Ends) {
			r.c.fail(oracleImport, "the promotion at %v returned %+v", req.Topics[i].Ends, t)
		}
	}
	return err
}

// appendBehindSeal requires that a confirmed end stays for as long as the seal does.
func (r *importRun) appendBehindSeal(a *actor, sc *host.Scope, rng *rand.Rand) {
	sealed, err := r.ask(a, sc, r.request(importwire.Seal))
	if err != nil {
		return
	}
	p := r.partitions[rng.IntN(importedPartitions)]
	end := sealed[0].Ends[p.Index]
	p.cursors[a.id] = end
	p.copy(a, sc, rng)
	reached := p.model.Durable()
	now, err := r.ask(a, sc, r.request(importwire.Describe))
	if err == nil && now[0].Version == sealed[0].Version && reached != end {
		p.judge(fmt.Errorf("it was sealed at offset %d, and has reached %d", end, reached))
	}
}

// promoteImports requires that a restore has stopped the imports in which it skipped offsets. It then promotes all by
// force, so that the drill can write to them.
func (d *restoreDrill) promoteImports(a *actor, sc *host.Scope) error {
	req := importwire.Request{Op: importwire.Describe}
	for _, name := range importedTopics {
		if _, restored := d.topics[name]; restored {
			req.Topics = append(req.Topics, importwire.Change{Name: name})
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	topics, err := sendImportRequest(a, sc, req)
	if err != nil {
		return err
	}
	for _, t := range topics {
		skipped := slices.ContainsFunc(d.report.Gaps, func(g node.Gap) bool { return g.Topic == t.Name })
		if skipped && t.Phase != importwire.Stopped && t.Phase != importwire.Promoted {
			d.c.fail(oracleImport, "the restore has skipped offsets of %s, whose import is still %s", t.Name, t.Phase)
		}
	}
	_, err = sendImportRequest(a, sc, importwire.Request{Op: importwire.Promote, Topics: req.Topics, Force: true})
	return err
}
