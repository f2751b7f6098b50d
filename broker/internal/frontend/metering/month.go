package metering

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
)

const monthReadBytes = 1 << 20

// monthView holds the totals that have been read from the current month's partition of the usage topic. It reads on
// only when Month is called.
type monthView struct {
	rows    atomic.Pointer[[]usage.Row] // nil until the partition has been read to its end
	reading atomic.Bool

	// Used by the task that has set reading.
	from   usage.Hour
	tally  *usage.Tally
	reader *forward.Reader
	next   int64
}

// TenantMonth is a tenant's usage in the current month.
type TenantMonth struct {
	usage.Total
	Name        string
	Deleted     bool
	StoredBytes *int64 // at the latest sample; nil if that did not include the tenant
}

// Month returns the usage of all brokers, if this broker is the recorder (see recorderPartition). It does no I/O: it
// returns what has been read, which is nothing at first, and starts to read on.
func (m *Meter) Month() (list []TenantMonth) {
	epoch, topic := m.recorderEpoch(), m.topic()
	if epoch == notLeader || topic == nil {
		return nil
	}
	if m.month.reading.CompareAndSwap(false, true) {
		m.h.Go(m.deps.Supervisor.Root, "broker.usage.month", func(sc *host.Scope) {
			defer m.month.reading.Store(false)
			if err := m.readMonth(sc, forward.Partition{Topic: topic.ID}); err != nil {
				m.month.rows.Store(nil)
				m.warn("failed to read the usage of tenants", err)
			}
		})
	}
	rows := m.month.rows.Load()
	if rows == nil {
		return nil
	}
	used := map[string]usage.Total{}
	for _, row := range *rows {
		used[row.Tenant] = row.Total
	}
	m.mu.Lock()
	sample := m.sample
	m.mu.Unlock()
	for _, t := range m.deps.Tenants.Table().Tenants {
		row := TenantMonth{Total: used[t.Name], Name: t.Name, Deleted: t.Deleted}
		if bytes, sampled := sample.bytes[t.Name]; sampled && sample.leaderEpoch == epoch {
			row.StoredBytes = &bytes
		}
		if !t.Deleted || row.Total != (usage.Total{}) {
			list = append(list, row)
		}
	}
	return list
}

func (m *Meter) readMonth(sc *host.Scope, p forward.Partition) error {
	v := &m.month
	from, to := usage.HourOf(m.h.Wall()).Month()
	if v.tally == nil || v.from != from {
		v.rows.Store(nil)
		v.from, v.tally, v.reader, v.next = from, usage.NewTally(from, to, 0), m.deps.Forwarder.NewReader(), 0
	}
	p.Index = from.Partition()
	for {
		got, err := v.reader.Read(sc, p, v.next, monthReadBytes, 0)
		if err != nil {
			return err
		}
		for _, r := range got.Records {
			if err := v.tally.Add(usage.Record{Key: r.Key, Value: r.Value}); err != nil {
				return err
			}
		}
		v.next = got.Next
		if got.Next >= got.End {
			rows, err := v.tally.Rows()
			v.rows.Store(&rows)
			return err
		}
	}
}
