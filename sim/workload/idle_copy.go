package workload

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

const (
	copiedTopic = "copied"
	idleTime    = 2 * time.Second // without a write to the WAL, before the copy is taken
	// markerTime is how long the original runs on after a write, if the copy is a snapshot of its volumes. Only the
	// bucket can expose that, after a few metadata syncs and store requests.
	markerTime = 15 * time.Second
)

// idleCopy is a copy of an idle standalone server, started after the original has acknowledged another record.
type idleCopy struct {
	c        *Crowd
	original Server
	acked    int64      // the highest offset
	server   *node.Node // the last that was started
}

// copyIdleServer requires that the copy is refused or reuses no offset, and that a refusal leaves the original intact.
func (m *Mistakes) copyIdleServer() error {
	x := idleCopy{c: m.c, original: m.servers[0], acked: -1}
	rng := stream(m.c.plan.Seed, "idle copy", 0)
	err := x.startAndProduce(x.original.Machine)
	for _, snapshot := range []bool{false, true} {
		if err == nil {
			err = x.startCopy(snapshot, rng.IntN(4) > 0)
		}
	}
	x.original.Machine.KillWith(sim.KeepUnsynced)
	return err
}

// startCopy begins and ends with a running server on the original's machine.
func (x *idleCopy) startCopy(snapshot, killed bool) error {
	volumes, err := x.copyAndProduce(snapshot)
	if err != nil {
		return err
	}
	if killed {
		x.original.Machine.KillWith(sim.KeepUnsynced)
	}
	other := x.c.w.Machine("copy")
	attachData(other, volumes)
	err = x.startAndProduce(other)
	other.KillWith(sim.KeepUnsynced)
	x.original.Machine.KillWith(sim.KeepUnsynced)
	switch {
	case err == nil: // it recovered an object WAL and is the server from now on
		attachData(x.original.Machine, copyData(other))
	case !errors.Is(err, node.ErrStaleData) && !errors.Is(err, node.ErrCopiedData):
		return err
	}
	return x.startAndProduce(x.original.Machine)
}

// awaitIdle waits until the server has stopped writing. After its start it has work of its own, such as ending the
// sessions and transactions of the run's clients.
func (x *idleCopy) awaitIdle() error {
	w, log := x.c.w, x.server.Broker().Log()
	for until := w.Now() + settleTime; w.Now() < until; {
		durable := log.Durable()
		if err := w.RunUntil(w.Now().Add(idleTime)); err != nil || log.End() == durable {
			return err
		}
	}
	return blame(oracleLiveness, "the server still writes to its WAL %v after its last client has left", settleTime.Sub(0))
}

func (x *idleCopy) copyAndProduce(snapshot bool) (volumes []*sim.Volume, err error) {
	w, m := x.c.w, x.original.Machine
	if err := x.awaitIdle(); err != nil {
		return nil, err
	}
	volumes = copyData(m)
	if err := x.produce(m); err != nil {
		return nil, err
	}
	if snapshot {
		return volumes, w.RunUntil(w.Now().Add(markerTime))
	}
	for i, v := range volumes {
		volumes[i] = v.CopyFiles(v.Name() + "-files")
	}
	return volumes, nil
}

// startAndProduce starts the server on m. It uploads nothing, so no commit gives the copy away.
func (x *idleCopy) startAndProduce(m *sim.Machine) error {
	var started bool
	var startErr error
	m.KillWith(sim.KeepUnsynced)
	m.Boot(func(h host.Host, sc *host.Scope) {
		cfg := x.original.Config(h)
		cfg.Listen, cfg.UploadAge = kafkaAddr(m), time.Hour
		x.server, startErr = node.Start(sc, h, cfg)
		started = true
	})
	until := x.c.w.Now() + settleTime
	switch err := x.c.w.Run(func() bool { return started || x.c.w.Now() > until }); {
	case err != nil:
		return err
	case !started:
		return blame(oracleIdentity, "%s did not finish its start", m.Name())
	case startErr != nil:
		return blame(oracleIdentity, "%s was refused: %w", m.Name(), startErr)
	}
	return x.produce(m)
}

func kafkaAddr(m *sim.Machine) string { return m.Name() + ":9092" }

// produce writes one record. Its offset must follow the last, apart from those of attempts with an unknown outcome.
func (x *idleCopy) produce(m *sim.Machine) error {
	var offset, attempts int64
	err := x.c.eventually("produce beside a copy", func(a *actor, sc *host.Scope) error {
		a.wire.addr = kafkaAddr(m)
		if !a.ensureTopic(sc, copiedTopic, 1) {
			return errors.New("the topic was not created")
		}
		record := batch.Record{Value: []byte(m.Name()), Timestamp: a.h.Wall().UnixMilli()}
		data, err := batch.Build(batch.Plain(), record)
		if err != nil {
			return err
		}
		attempts += retriesMax + 1
		op := check.Op{Partition: check.Partition{Topic: copiedTopic}}
		offset, err = a.produceWithRetries(sc, a.produceRequest(copiedTopic, []sending{{Op: op, data: data}}))
		return err
	})
	if err == nil && (offset <= x.acked || offset > x.acked+attempts) {
		return blame(oracleIdentity, "%s acknowledged offset %d after offset %d", m.Name(), offset, x.acked)
	}
	x.acked = offset
	return err
}
