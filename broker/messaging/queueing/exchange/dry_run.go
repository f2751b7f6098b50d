package exchange

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// DryRun says why each of a series of creations would be refused after the earlier ones, and changes nothing. Call
// Routes.Sync first. The caller names each new queue and exchange once, and checks that bindings have their ends.
type DryRun struct {
	r *Routes
	// PolicyRoom counts the new policies.
	PolicyRoom *policy.Room

	hosts         map[string]string          // the names of the new virtual hosts, by entity
	partitions    map[tenant.Namespace]int32 // of each tenant's new queues
	bindingBytes  int                        // of the new bindings
	exchangeBytes int                        // of the new exchanges and the existing ones
}

// NewDryRun returns a DryRun without creations.
func (r *Routes) NewDryRun() *DryRun {
	d := &DryRun{r: r, hosts: map[string]string{}, partitions: map[tenant.Namespace]int32{}}
	d.PolicyRoom = r.cluster.PolicyTable().Room()
	names, rows := r.exchanges.stored("")
	for i, name := range names {
		d.exchangeBytes += exchangeSize(name, len(rows[i][0].Value))
	}
	return d
}

// exchangeSize is what an exchange counts towards metadata.MaxEntityKindBytes.
func exchangeSize(name string, valueBytes int) int {
	const overhead = 32
	return overhead + len(name) + len(exchangeSetting) + valueBytes
}

// PutHost returns why Hosts.Put would fail.
func (d *DryRun) PutHost(sc *host.Scope, h Hosts, v VirtualHost) error {
	entity := h.entity(v.Name)
	var old VirtualHost
	d.r.cluster.Member.Meta.Read(func(s *metadata.State) { old = decodeHost(s.Entities().Get(hostKind, entity)) })
	switch owner := cmp.Or(old.Name, d.hosts[entity]); {
	case owner == v.Name || v.Name == queuedef.DefaultHost:
		return v.Check()
	case owner != "":
		return errSamePrefix(owner)
	}
	if err := cmp.Or(v.Check(), h.checkNew(sc, v.Name, len(d.hosts))); err != nil {
		return err
	}
	d.hosts[entity] = v.Name
	return nil
}

// DeclareQueue returns why the declaration of a queue would fail.
func (d *DryRun) DeclareQueue(sc *host.Scope, name string, set queuedef.Settings) error {
	spec, err := d.r.queues.PlanQueue(sc, name, set)
	if err != nil {
		return err
	}
	spec.Queue = append(spec.Queue, metadata.Config{Key: metadata.ExactNameConfig, Value: "true"})
	if names := d.r.cluster.Namespace(name); names != "" { // the tenant needs room for the earlier queues too
		d.partitions[names] += spec.Partitions
		spec.Partitions = min(d.partitions[names], metadata.MaxPartitions)
	}
	return cluster.Translate(d.r.cluster.Admin.CheckTopic(sc, spec))
}

// DeclareExchange returns why Routes.Declare would fail.
func (d *DryRun) DeclareExchange(name string, want Routing) error {
	if _, missing := d.r.Exchanges().known(name); missing == nil {
		return replica.Explain(queuedef.ErrConflict, fmt.Sprintf("the exchange %q belongs to another protocol", name))
	}
	value, _ := json.Marshal(d.r.newExchange(want)) // it has only strings and numbers
	d.exchangeBytes += exchangeSize(name, len(value))
	if d.exchangeBytes > metadata.MaxEntityKindBytes {
		return replica.Explain(queuedef.ErrLimit, "the cluster's room for exchanges is full; delete unused ones")
	}
	return cmp.Or(queuedef.CheckName("exchange", name), want.check())
}

// Bind returns why Routes.Bind would fail.
func (d *DryRun) Bind(e Edge) (err error) {
	entry := tableEntry{sourceName: e.Exchange, key: e.Key, args: e.Args.Canonical()}
	queue := d.r.cluster.Topics.Live(queuedef.TopicName(e.Destination))
	switch {
	case e.ToExchange:
		entry.exchange = e.Destination
	case queue != nil && queuedef.DeclaredOf(queue).FIFO:
		return errRoutedToFIFO
	}
	b, missingEnd := d.r.resolveKnown(e, func(string) (*replica.Topic, error) {
		if queue == nil {
			return nil, queuedef.ErrNotFound
		}
		return queue, nil
	})
	d.r.withTable(func(t *bindingTable) {
		if missingEnd == nil && (b.isListed() || t.bySource.Has(&b.tableEntry)) {
			return
		}
		d.bindingBytes += entry.size()
		if !t.hasRoom(tenant.Of(e.Exchange), d.bindingBytes) {
			err = errNoRoomForBindings
		}
	})
	return err
}
