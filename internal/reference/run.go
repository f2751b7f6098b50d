package reference

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
)

const (
	offerEvery = 50 * time.Millisecond
	// fetchBytes is Kafka's default fetch.max.bytes.
	fetchBytes = 50 << 20

	startTime       = time.Minute     // for the cluster to form, before Options.From
	deliveryTimeout = 2 * time.Minute // after the last record is offered
	readBackTimeout = 12 * time.Hour
)

// run is one execution of Options.
type run struct {
	o       *Options
	w       *sim.World
	cluster *cluster
	history *history
	router  *router
	meter   *meter
	losses  []SpotLoss
	report  *Report
}

// Run runs the workload, checks every record and returns the bill. An error means that there is no verdict: the options
// are invalid or the simulation failed. Otherwise Report.OK is the verdict.
func Run(o Options) (*Report, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	return newRun(&o).execute()
}

func (r *run) execute() (*Report, error) {
	err := r.w.Do(r.w.Machine("clients"), r.drive)
	r.report.Events, r.report.Hash, r.report.Exits = r.w.Events(), fmt.Sprintf("%016x", r.w.Hash()), r.cluster.exits
	if closeErr := r.w.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	r.report.finish(r.o, r.history.verdict(), r.losses)
	return r.report, nil
}

func newRun(o *Options) *run {
	scale := byteScale(o.ByteScale)
	store := &storeMeter{scale: scale, sizes: map[string]int64{}}
	w := sim.New(sim.Config{
		Seed: o.Seed, Log: o.Log, Limit: host.Time(o.To - o.From + readBackTimeout + time.Hour),
		Epoch:    time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC).Add(o.From - startTime),
		Store:    sim.StoreConfig{Latency: sim.Latency{Min: 10 * time.Millisecond, Max: 30 * time.Millisecond}},
		Hooks:    sim.Hooks{OnPut: store.onPut, OnDelete: store.onDelete},
		WireSize: scale.wireSize,
	})
	return &run{
		o: o, w: w, cluster: newCluster(w, o, store), report: &Report{},
		history: newHistory(o.Workload.PartitionsPerTopic, o.Workload.Producers),
	}
}

// drive is the clients' main task.
func (r *run) drive(h host.Host, sc *host.Scope) error {
	live, stop := sc.Child(0)
	defer stop()
	if err := r.start(h, live); err != nil {
		return fmt.Errorf("start the cluster: %w", err)
	}
	r.meter = &meter{cluster: r.cluster, history: r.history, router: r.router}
	r.meter.begin()
	r.report.PlannedLosses = r.scheduleLosses()
	if err := r.offer(h, sc); err != nil {
		return err
	}
	// A timeout here shows in the verdict, as undelivered records.
	_ = await(h, sc, deliveryTimeout, func() bool { return r.history.delivered >= r.history.offered })
	stop()
	if err := h.Sleep(sc, 2*uploadAge); err != nil {
		return err
	}
	r.meter.fill(r.report)
	if err := r.readBack(h, sc); err != nil {
		return fmt.Errorf("read the topic back: %w", err)
	}
	return nil
}

// await polls until done reports true.
func await(h host.Host, sc *host.Scope, timeout time.Duration, done func() bool) error {
	for deadline := h.Now().Add(timeout); !done(); {
		if h.Now() >= deadline {
			return fmt.Errorf("not done after %v of simulated time", timeout)
		}
		if err := h.Sleep(sc, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// start waits for the controllers, creates the topic and starts the clients, which run until sc ends.
func (r *run) start(h host.Host, sc *host.Scope) error {
	if err := await(h, sc, startTime/2, func() bool { return r.cluster.serving() == controllers }); err != nil {
		return fmt.Errorf("%w; exits: %q", err, r.cluster.exits)
	}
	partitions := r.o.Workload.PartitionsPerTopic
	c := &conn{h: h, addr: controllerAddrs(kafkaPort)[0]}
	defer c.close()
	if err := createTopic(sc, c, partitions); err != nil {
		return err
	}
	var clients []client
	for i := range r.o.Workload.Producers {
		var resp kmsg.InitProducerIDResponse
		if err := c.call(sc, &kmsg.InitProducerIDRequest{Version: 1}, &resp); err != nil || resp.ErrorCode != 0 {
			return errors.Join(fmt.Errorf("InitProducerId failed with error code %d", resp.ErrorCode), err)
		}
		clients = append(clients, &producer{
			history: r.history, index: i, id: resp.ProducerID, epoch: resp.ProducerEpoch, acked: make([]int, partitions),
		})
	}
	like := consumer{ // one record is already more than Kafka's default max.partition.fetch.bytes
		maxBytes: int32(r.cluster.scale.down(fetchBytes)), partitionMaxBytes: batchBytes, deliver: r.history.consume,
	}
	for _, c := range newConsumers(r.o.Workload.Consumers, partitions, like) {
		clients = append(clients, c)
	}
	r.router = newRouter(h, controllerAddrs(kafkaPort), partitions, clients, r.w.Fail)
	h.Go(sc, "router", r.router.run)
	return h.Sleep(sc, startTime-r.w.Now().Sub(0))
}

func createTopic(sc *host.Scope, c *conn, partitions int) error {
	req := &kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: int32(requestTimeout.Milliseconds()),
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: int32(partitions), ReplicationFactor: -1}},
	}
	var resp kmsg.CreateTopicsResponse
	if err := c.call(sc, req, &resp); err != nil {
		return fmt.Errorf("create the topic: %w", err)
	}
	if len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return fmt.Errorf("create the topic: %+v", resp.Topics)
	}
	return nil
}

// offer hands records to the producers at the scheduled rate, however far behind they are. Partitions take turns in a
// seeded order, and every producer writes to every partition.
func (r *run) offer(h host.Host, sc *host.Scope) error {
	order := r.w.Rand("partitions").Perm(len(r.history.partitions))
	due := 0.0
	for at := r.o.From; at < r.o.To; at += offerEvery {
		if err := h.Sleep(sc, offerEvery); err != nil {
			return err
		}
		due += r.o.Workload.Bytes(at, at+offerEvery) / float64(r.cluster.scale.recordBytes())
		for ; due >= 1; due-- {
			n := int(r.history.offered)
			round, turn := n/len(order), n%len(order)
			partition, producer := int32(order[turn]), (round+turn)%r.history.producers
			r.history.offer(partition, producer, h.Now())
			r.router.notify(producer, partition)
		}
	}
	return nil
}

// readBack reads the whole topic again, now from the object store. Metering has ended, so it lifts the bandwidth limits
// and keeps the autoscaler from launching instances for these reads.
func (r *run) readBack(h host.Host, sc *host.Scope) error {
	r.cluster.fleet.SetUnavailable(true)
	for _, s := range r.cluster.servers {
		s.machine.SetBandwidth(0)
	}
	partitions := len(r.history.partitions)
	like := consumer{maxBytes: mib, partitionMaxBytes: mib, toEnd: true, deliver: r.history.readBack}
	c := newConsumers(1, partitions, like)[0]
	h.Go(sc, "router", newRouter(h, controllerAddrs(kafkaPort), partitions, []client{c}, r.w.Fail).run)
	return await(h, sc, readBackTimeout, c.finished)
}
