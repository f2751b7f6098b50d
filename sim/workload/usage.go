package workload

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// The metering workload runs beside that of tenants. Its clients log in as two tenants at any broker, produce, and
// count their own requests, bytes and time.
//
// No broker epoch may charge more than its clients can have used, and no tenant may pay for more storage than it has
// sent. After the faults, a broker epoch that stopped cleanly or still runs must have charged all that its clients saw
// it serve, and idle tenants must pay for storage.

// RolePayer is a client of a tenant that counts its own usage.
const RolePayer Role = "payer"

// OpUse is one connection of a payer, from its login to its end. It is stored in plans.
const OpUse OpKind = "use"

// The work of metering that its checker does not see.
const (
	WorkStopsBilled   = "clean stops that had to keep usage"
	WorkStorageBilled = "idle tenants billed for storage"
)

// usageStopTimeout is how long a broker that stops tries to store usage, as docs/operate/billing.md has it.
const usageStopTimeout = 5 * time.Second

var payers = []string{"payer-a", "payer-b"}

func usageFeature() *feature {
	return &feature{
		name: "metering", transcribed: true, roles: []Role{RolePayer}, ops: []OpKind{OpUse},
		work: []string{check.WorkConnectionsBilled, check.WorkCrashesBilled, WorkStorageBilled},
		drawClients: func(_ *rand.Rand, s *Settings) (clients []Client) {
			if !s.hasTenants() {
				return nil
			}
			for id := range int32(3) {
				clients = append(clients, Client{ID: 150 + id, Role: RolePayer, Machine: coreClients, Think: time.Second})
			}
			return clients
		},
		drawOp: func(d *drawer) Op { return Op{Kind: OpUse, Patience: requestTimeout, Pick: d.rng.Uint64()} },
		start: func(c *Crowd) featureRun {
			c.history.Features.Usage = &check.UsageHistory{}
			c.usage = &usageRun{
				c: c, history: c.history.Features.Usage, tenants: map[string]*payerTenant{payers[0]: {}, payers[1]: {}},
			}
			return c.usage
		},
	}
}

// drawMeteredClockSteps sets the server's wall clock in some runs that have payers. A step must not be billed as
// connection time, and the nemesis alone rarely draws one while a payer is connected.
func (s *Settings) drawMeteredClockSteps(rng *rand.Rand) {
	if len(s.clientsIn(RolePayer)) == 0 || rng.IntN(3) > 0 {
		return
	}
	for range 3 {
		step := drawStep(rng, fault.ClockStep, s.Duration)
		step.Target = nodeMachine
		s.Nemesis = append(s.Nemesis, step)
	}
	slices.SortStableFunc(s.Nemesis, func(a, b fault.Step) int { return cmp.Compare(a.At, b.At) })
}

// usageEvery is short, so that most broker epochs write usage. The samples of storage, which never end, still leave
// time for the WAL to empty.
func (s *Settings) usageEvery() time.Duration { return 500*time.Millisecond + s.Node.UploadAge/2 }

// usageRun is the state of metering in one run.
type usageRun struct {
	c       *Crowd
	history *check.UsageHistory
	tenants map[string]*payerTenant
	nodes   []servingNode
	settled bool
}

type payerTenant struct {
	created, hasTopic bool
	acknowledged      int64 // bytes of batches
}

// servingNode is a process that has started.
type servingNode struct {
	*node.Node
	machine     *sim.Machine
	incarnation int
}

// NoteServing tells the clients that a node has started on a machine.
func NoteServing(c *Crowd, m *sim.Machine, n *node.Node) {
	c.faultLog.End(faultlog.Down, m.Name(), c.w.Now())
	c.zonal.Serving(m, n)
	if n.Broker() != nil && c.usage != nil {
		c.usage.nodes = append(c.usage.nodes, servingNode{n, m, m.Incarnation()})
	}
}

func (n servingNode) runs() bool {
	return n.machine.Alive() && n.machine.Incarnation() == n.incarnation
}

func epochOf(n *node.Node) check.BrokerEpoch {
	return check.BrokerEpoch{Broker: n.ID(), Epoch: n.Broker().Epoch()}
}

// epochOn returns the broker epoch that serves on a machine, if there is one.
func (r *usageRun) epochOn(machine string) check.BrokerEpoch {
	for _, n := range r.nodes {
		if n.machine.Name() == machine && n.runs() {
			return epochOf(n.Node)
		}
	}
	return check.BrokerEpoch{}
}

// WatchStop calls stop, which ends n. A stop that succeeds without running into the meter's timeout must lose no usage.
func WatchStop(c *Crowd, h host.Host, n *node.Node, stop func() error) error {
	c.faultLog.Begin(faultlog.Down, "stop", c.runningMachine(), c.w.Now())
	began := h.Now()
	err := stop()
	r := c.usage
	if r == nil || r.settled || err != nil || n.Broker() == nil || h.Now().Sub(began) >= usageStopTimeout {
		return err
	}
	if n.Broker().HealthFacts().Failed { // it was fenced first
		return nil
	}
	epoch := epochOf(n)
	r.history.Whole = append(r.history.Whole, epoch)
	if slices.ContainsFunc(r.history.Connections, func(k *check.TenantConnection) bool { return k.At == epoch }) {
		c.exercised.Add(WorkStopsBilled, 1)
	}
	return nil
}

// liveEpochs returns the broker epochs that run and are not fenced.
func (r *usageRun) liveEpochs() (epochs []check.BrokerEpoch) {
	for _, n := range r.nodes {
		e, live := epochOf(n.Node), n.runs()
		if live && r.c.settings.Cluster != nil {
			r.c.metadata(func(s *metadata.State) { live = s.Live(e.Broker, e.Epoch) })
		}
		if live {
			epochs = append(epochs, e)
		}
	}
	return epochs
}

// settle waits until the brokers that are left have stored all their usage, and have charged for more storage.
func (r *usageRun) settle() error {
	r.settled = true
	if len(r.history.Connections) == 0 {
		return nil
	}
	stopped, before := slices.Clip(r.history.Whole), (*check.Bill)(nil)
	return r.c.eventually("see all usage billed", func(a *actor, sc *host.Scope) error {
		bill, err := r.readBill(a, sc)
		if err != nil {
			return err
		}
		if before == nil {
			before = bill
		}
		r.history.Whole = append(stopped, r.liveEpochs()...)
		if err := errors.Join(r.history.Shortfall(bill), r.requireStorageBilled(before, bill)); err != nil {
			return errors.Join(err, a.h.Sleep(sc, r.c.settings.usageEvery()))
		}
		for _, name := range payers {
			r.c.exercised.Add(WorkStorageBilled, int(min(1, r.tenants[name].acknowledged)))
		}
		return nil
	})
}

// requireStorageBilled demands a second's worth of what was acknowledged, which is less than one sample adds.
func (r *usageRun) requireStorageBilled(before, after *check.Bill) error {
	for _, name := range payers {
		_, then := before.Charged(name, check.BrokerEpoch{})
		_, now := after.Charged(name, check.BrokerEpoch{})
		if stored := r.tenants[name].acknowledged; now-then < stored {
			return fmt.Errorf("%s stores %d bytes, and was charged only %d more byte-seconds", name, stored, now-then)
		}
	}
	return nil
}

func (r *usageRun) readBack() error {
	if len(r.history.Connections) == 0 {
		return nil
	}
	return r.c.eventually("read "+usage.Topic, func(a *actor, sc *host.Scope) error {
		bill, err := r.readBill(a, sc)
		if err == nil {
			r.history.Bills = append(r.history.Bills, *bill)
		}
		return err
	})
}

// readBill reads the usage topic as weir bill does, but keeps the broker epochs apart.
func (r *usageRun) readBill(a *actor, sc *host.Scope) (*check.Bill, error) {
	var writers []usage.Writer
	tallies := map[usage.Writer]*usage.Tally{}
	add := func(record *batch.Record) error {
		key, err := usage.ParseKey(record.Key)
		if tallies[key.Writer] == nil {
			writers, tallies[key.Writer] = append(writers, key.Writer), usage.NewTally(0, math.MaxInt32, 0)
		}
		return errors.Join(err, tallies[key.Writer].Add(usage.Record{Key: record.Key, Value: record.Value}))
	}
	a.wire.leaderRetries = 40
	for p := range int32(usage.Partitions) {
		if err := readUsagePartition(a, sc, p, add); err != nil {
			return nil, fmt.Errorf("%s/%d: %w", usage.Topic, p, err)
		}
	}
	bill := &check.Bill{At: a.now()}
	for _, w := range writers {
		rows, err := tallies[w].Rows()
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if r.tenants[row.Tenant] != nil {
				bill.Lines = append(bill.Lines, check.BillLine{
					Tenant: row.Tenant, By: check.BrokerEpoch(w), ByteSeconds: row.Stored().Int64(),
					Traffic: check.Traffic{
						int64(row.Requests), int64(row.BytesIn), int64(row.BytesOut), int64(row.ConnectionMs) * 1e6,
					},
				})
			}
		}
	}
	r.history.Drift = max(r.history.Drift, r.c.brokerClockError(0).Drift) // a restore has a new world
	return bill, nil
}

func readUsagePartition(a *actor, sc *host.Scope, p int32, add func(*batch.Record) error) error {
	for offset := int64(0); ; {
		part, err := a.sendFetch(sc, usage.Topic, p, offset, 1<<20, 0)
		if err != nil {
			return err
		}
		if part.ErrorCode != 0 {
			return fmt.Errorf("error code %d at offset %d", part.ErrorCode, offset)
		}
		for rest := part.RecordBatches; len(rest) > 0; {
			b, err := batch.Parse(rest)
			if err != nil {
				return err
			}
			decoder := batch.NewDecoder(0)
			_ = decoder.OpenCompacted(b) // Err repeats it
			for record := (batch.Record{}); err == nil && decoder.Next(&record); {
				err = add(&record)
			}
			if err := errors.Join(err, decoder.Err()); err != nil {
				return err
			}
			rest, offset = rest[b.Size():], b.NextOffset()
		}
		if offset >= part.HighWatermark {
			return nil
		}
	}
}
