package weirtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/cluster"
)

// Sim is one run of a [Scenario], valid until its Run returns. Virtual time passes only within its methods. Each
// returns when its effect is complete. It fails the test if an argument is invalid, if a checker finds a violation
// meanwhile, or if it makes no progress for two virtual minutes.
type Sim struct {
	t        testing.TB
	scenario *Scenario
	seed     uint64
	script   *cluster.Script
	began    host.Time
	faults   []injected
}

// injected is a step as the scenario wrote it and as the simulator scheduled it.
type injected struct {
	text string
	step fault.Step
}

// Record is a record of the simulated topic. The simulator generates the payloads, by which its checkers track records.
type Record struct {
	Offset int64
	ID     uint64 // identifies the payload, which is unique in the run
}

// Seed returns the seed of this run, from which a scenario can draw its own random choices.
func (s *Sim) Seed() uint64 { return s.seed }

// Elapsed returns the virtual time since Run was called.
func (s *Sim) Elapsed() time.Duration { return s.script.World().Now().Sub(s.began) }

// Produce writes to a partition with an idempotent producer until n records are acknowledged, and returns those. If
// faults make the producer give up on a batch, it sends a new one; the log may then hold both.
func (s *Sim) Produce(partition int32, n int) []Record {
	s.t.Helper()
	s.must("Produce", s.checkPartition(partition))
	if n < 0 {
		s.must("Produce", fmt.Errorf("cannot produce %d records", n))
	}
	acked, err := s.script.Produce(partition, n)
	s.must("Produce", err)
	return records(acked)
}

// Consume reads a partition from its start and returns at least the records that were acknowledged before the call.
func (s *Sim) Consume(partition int32) []Record {
	s.t.Helper()
	s.must("Consume", s.checkPartition(partition))
	read, err := s.script.Consume(partition)
	s.must("Consume", err)
	return records(read)
}

// Leader returns the id of the broker that leads a partition. During a failover it waits for the new leader.
func (s *Sim) Leader(partition int32) int32 {
	s.t.Helper()
	s.must("Leader", s.checkPartition(partition))
	leader, err := s.script.Leader(partition)
	s.must("Leader", err)
	return leader
}

// Move reassigns a partition to a running broker, as an operator does, and waits until that broker leads it.
func (s *Sim) Move(partition, broker int32) {
	s.t.Helper()
	s.must("Move", s.checkPartition(partition))
	s.onBroker("Move", broker, func(id int32) error { return s.script.Move(partition, id) })
}

// Kill crashes a broker's machine, which may lose unsynced writes. It does not wait for the failover, and does nothing
// if the broker is not running.
func (s *Sim) Kill(broker int32) {
	s.t.Helper()
	s.onBroker("Kill", broker, s.script.Kill)
}

// Restart starts a broker again. If it is running, it is killed first.
func (s *Sim) Restart(broker int32) {
	s.t.Helper()
	s.onBroker("Restart", broker, s.script.Restart)
}

// Notice sends a broker a spot termination notice. The broker has 30 s to move its partitions, upload and exit.
func (s *Sim) Notice(broker int32) {
	s.t.Helper()
	s.onBroker("Notice", broker, s.script.Notice)
}

// Wait lets d of virtual time pass.
func (s *Sim) Wait(d time.Duration) {
	s.t.Helper()
	if d < 0 || d > maxSimTime {
		s.must("Wait", fmt.Errorf("cannot wait for %v; use 0s to %v", d, maxSimTime))
	}
	if w := s.script.World(); d > 0 {
		s.must("Wait", w.RunUntil(w.Now().Add(d)))
	}
}

// Inject schedules a fault plan, in the format of docs/reference/fault-plan.md, and returns at once. Times count from
// now:
//
//	0s      broker1>controller  N2.partition   for=10s
//	1s  #3  broker2:cluster     D7.sync-error
//
// The machines are "controller", "broker1", "broker2" and so on; links can also end at "clients" or "store". The volume
// "cluster" is a broker's current WAL. A node that a fault stops is restarted within a second. Faults that destroy the
// only copy of data are refused. A step that fires with no seed fails the test.
func (s *Sim) Inject(plan string) {
	s.t.Helper()
	steps, err := parseSimPlan(plan, s.scenario.Brokers)
	s.must("Inject", err)
	for _, step := range steps {
		text := step.String()
		step.At = min(step.At, host.Time(2*maxSimTime)) // never reached, and safe to add to
		s.faults = append(s.faults, injected{text, s.script.Inject(step)})
	}
}

func (s *Sim) onBroker(method string, id int32, do func(int32) error) {
	s.t.Helper()
	s.must(method, checkBroker(id, s.scenario.Brokers))
	s.must(method, do(id))
}

func (s *Sim) checkPartition(partition int32) error {
	if last := s.scenario.Partitions - 1; partition < 0 || partition > last {
		return fmt.Errorf("there is no partition %d; the topic has the partitions 0 to %d", partition, last)
	}
	return nil
}

func (s *Sim) must(method string, err error) {
	s.t.Helper()
	if err == nil && s.Elapsed() > maxSimTime {
		err = fmt.Errorf("the scenario takes more than %v of virtual time; split it", maxSimTime)
	}
	if err != nil {
		s.t.Fatalf("weirtest: %s, %v into the scenario: %v", method, s.Elapsed().Round(time.Millisecond), err)
	}
}

func records(list []check.Record) []Record {
	out := make([]Record, len(list))
	for i, r := range list {
		out[i] = Record{Offset: r.Offset, ID: uint64(r.Value)}
	}
	return out
}
