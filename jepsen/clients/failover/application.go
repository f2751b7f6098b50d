package main

import (
	"cmp"
	"context"
	"log"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

const (
	recordSize     = 100
	burstParts     = 100
	warmUpBacklog  = 2 * time.Second
	javaClasses    = "failover-classes" // in bin
	failuresLogged = 100                // for each producer
)

// bursts are the cheapest loads that overfill each library's default buffer, and the sockets behind it.
var bursts = map[library]struct{ records, size int }{
	java4:      {130, 256 << 10}, // buffer.memory is 32 MiB
	java3:      {130, 256 << 10},
	librdkafka: {100_500, kafkaapp.HeaderSize}, // queue.buffering.max.messages is 100,000
	franzGo:    {50_500, kafkaapp.HeaderSize},  // MaxBufferedRecords is 50,000
	sarama:     {5_000, recordSize},            // it has no fixed buffer, and queues retries without a limit
	kafkaGo:    {3_000, 4 << 10},               // it waits for no acknowledgement, so the socket must fill
}

func openLog(p plan, name string) (*log.Logger, error) {
	file, err := os.Create(filepath.Join(p.Dir, name+".log"))
	return log.New(file, "", log.Lmicroseconds), err
}

func startLibrary(p plan, l library) (kafkaapp.Library, error) {
	switch l {
	case librdkafka:
		return kafkaapp.Librdkafka{}, nil
	case franzGo:
		return kafkaapp.FranzGo{}, nil
	case kafkaGo:
		return kafkaapp.KafkaGo{}, nil
	}
	logger, err := openLog(p, string(l))
	if err != nil {
		return nil, err
	}
	if l == sarama {
		return kafkaapp.Sarama(logger), nil
	}
	jars := map[library]string{java4: "kafka", java3: "java3"}[l]
	classPath := filepath.Join(p.Bin, javaClasses) + ":" + filepath.Join(p.Bin, jars, "*")
	return kafkaapp.StartJava(classPath, logger.Writer(), p.Debug)
}

// application is a running client: its producer, its two groups and what they report.
type application struct {
	client
	plan    plan
	library kafkaapp.Library
	ledger  ledger
	groups  [places]string

	measuring atomic.Bool               // the event has happened
	burstSent atomic.Pointer[time.Time] // when the producer had taken the whole burst
	committed [places]time.Time         // each group has committed a record that was issued after this time
	resumed   bool                      // by the latest check
}

func (a *application) config(c *cluster, role, name string) (kafkaapp.Config, error) {
	logger, err := openLog(a.plan, name)
	config := kafkaapp.Config{
		Mode: a.mode(), Bootstrap: c.bootstrap, ClientID: name, Topic: a.name(),
		Settings: a.plan.settingsOf(a.Library, role), Log: logger, Debug: a.plan.Debug,
	}
	if a.Variant == lostBootstrap {
		config.Bootstrap = []string{c.lost.addr}
	}
	if zone := c.clientZone(a.plan.Routing); zone != "" {
		config.ClientID += ",zone=" + zone
	}
	return config, err
}

// start starts the clients. The producer sends until ctx ends.
func (a *application) start(ctx context.Context, admin *admin) error {
	for where := range places {
		if err := a.startGroup(admin, where); err != nil {
			return err
		}
	}
	config, err := a.config(admin.cluster, "producer", a.name()+"-producer")
	if err != nil {
		return err
	}
	if config.Transactional {
		where := map[variant]place{transactions: onSurvivor, lostTransactions: onLost}[a.Variant]
		config.TransactionalID, err = admin.nameAt(where, a.name(), admin.FindTxnCoordinators)
		if err != nil {
			return err
		}
	}
	var failures atomic.Int64
	send, err := a.library.Produce(config, func(r kafkaapp.Record, err error) {
		a.ledger.settle(r, err)
		if err != nil && failures.Add(1) <= failuresLogged {
			config.Log.Printf("record %d of partition %d failed: %v", r.Sequence, r.Partition, err)
		}
	})
	if err != nil {
		return err
	}
	go a.produce(ctx, send)
	return nil
}

func (a *application) startGroup(admin *admin, where place) error {
	config, err := a.config(admin.cluster, "consumer", a.name()+"-group-"+where.String())
	if err != nil {
		return err
	}
	config.Group, err = admin.createGroup(where, a.name())
	if err != nil {
		return err
	}
	a.groups[where] = config.Group
	return a.library.Consume(config, func(r kafkaapp.Stored) { a.ledger.deliver(where, r) })
}

// produce is the application's one sending thread, so a full buffer stops the records of all partitions.
func (a *application) produce(ctx context.Context, send kafkaapp.Send) {
	for tick := time.Tick(a.plan.Interval); ctx.Err() == nil; <-tick {
		switch measuring := a.measuring.Load(); {
		case measuring && a.plan.Load == full && a.burstSent.Load() == nil:
			a.sendBurst(ctx, send, tick)
		case !measuring && a.ledger.hasPending(time.Now().Add(-warmUpBacklog)):
			// Kafka handles a connection's requests one by one, and could take minutes for the backlog of its cold start.
		default:
			send(a.round(time.Now()))
		}
	}
}

// round issues a record for each partition.
func (a *application) round(at time.Time) []kafkaapp.Record {
	var records []kafkaapp.Record
	for partition := range partitions {
		records = append(records, a.ledger.issue(partition, recordSize, at))
	}
	return records
}

// sendBurst keeps up the rounds between the burst's parts, or the time to enqueue it would count as a gap on the other
// partitions. It issues records without a time, so that the application flows only once it has worked them off.
func (a *application) sendBurst(ctx context.Context, send kafkaapp.Send, tick <-chan time.Time) {
	burst := bursts[a.Library]
	part := burst.records / burstParts
	if a.mode().Transactional { // each call is a transaction, so parts would never fill the buffer
		part = burst.records
	}
	for sent := 0; sent < burst.records && ctx.Err() == nil; sent += part {
		var records []kafkaapp.Record
		for i := range part {
			records = append(records, a.ledger.issue((sent+i)%lostPartitions, burst.size, time.Time{}))
		}
		select {
		case <-tick:
			records = append(records, a.round(time.Time{})...)
		default:
		}
		send(records)
	}
	a.burstSent.Store(new(time.Now()))
}

// check requires that current records flow, and that both groups have committed one that was issued after a time. A
// member that has not found its new coordinator goes on fetching, and would stall only after the run had ended.
func (a *application) check(admin *admin, after time.Time) error {
	if err := cmp.Or(a.ledger.checkFlow(after), a.ledger.checkFlow(time.Now().Add(-currentWithin))); err != nil {
		return err
	}
	for where := range places {
		if a.committed[where].Equal(after) {
			continue
		}
		if err := admin.checkCommitted(a.groups[where], a.name(), a.ledger.firstOffset(where, after)); err != nil {
			return err
		}
		a.committed[where] = after
	}
	return nil
}
