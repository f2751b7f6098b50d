package metering

import (
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const (
	// writesPerSample is how many write intervals lie between two samples: a minute by default. Samples are all that a
	// cluster of idle tenants writes.
	writesPerSample = 6
	// sampleGapMax is the longest time that is charged for between two samples.
	sampleGapMax = 10 * time.Minute
	// The broker that leads recorderPartition of the usage topic is the recorder. It samples stored bytes, and reports to
	// the console.
	recorderPartition = 0
	notLeader         = -1
)

// storageSample is what the tenants stored at one time. It is immutable.
type storageSample struct {
	leaderEpoch int32
	at          host.Time
	hour        usage.Hour
	bytes       map[string]int64 // by tenant
}

func (m *Meter) sampleRegularly(sc *host.Scope) error {
	for {
		period := m.deps.Every // nothing is charged before a recorder's first sample, so that must come soon
		if len(m.deps.Tenants.Table().Tenants) > 0 {
			m.mu.Lock()
			m.wake() // the task that it starts creates the topic
			m.mu.Unlock()
			if m.SampleStorage(sc) {
				period *= writesPerSample
			}
		}
		if m.sleep(sc, period) != nil {
			return nil
		}
	}
}

// SampleStorage charges for the bytes stored since the last sample, if this broker was the recorder all that time. Call
// it before the broker gives its partitions away. It reports whether this broker is the recorder now.
func (m *Meter) SampleStorage(sc *host.Scope) bool {
	// A leader epoch that is seen before a moment, and still after a linearizable read, holds at that moment. So the
	// periods of two recorders cannot overlap, whatever their clocks show or their leases allow.
	next := storageSample{leaderEpoch: m.recorderEpoch(), bytes: map[string]int64{}}
	next.at, next.hour = m.h.Now(), usage.HourOf(m.h.Wall())
	if next.leaderEpoch == notLeader || m.deps.Topics.CatchUp(sc) != nil || m.recorderEpoch() != next.leaderEpoch {
		return false
	}
	tenants := m.deps.Tenants.Table().Tenants
	for _, t := range tenants {
		if !t.Deleted {
			next.bytes[t.Name] = m.deps.Tenants.StoredBytes(t.Namespace)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.sample
	if next.at < last.at { // a concurrent call has covered the period
		return true
	}
	m.wake()
	m.sample = next
	if last.leaderEpoch != next.leaderEpoch {
		return true
	}
	ms := min(next.at.Sub(last.at), sampleGapMax).Milliseconds()
	for _, t := range tenants {
		bytes := min(last.bytes[t.Name], next.bytes[t.Name])
		// This is bytes*ms/1000, split so that the product does not overflow.
		m.charge(last.hour, t.Name, usage.Counts{StoredByteSeconds: uint64(bytes/1000*ms + bytes%1000*ms/1000)})
	}
	return true
}

func (m *Meter) recorderEpoch() (epoch int32) {
	m.deps.Member.Meta.Read(func(s *metadata.State) { epoch = m.leaderEpoch(s, recorderPartition) })
	return epoch
}

// leaderEpoch returns the epoch under which this broker leads a partition of the usage topic, or notLeader.
func (m *Meter) leaderEpoch(s *metadata.State, partition int32) int32 {
	t, _ := s.TopicByName(usage.Topic)
	p, found := s.Partition(t.ID, partition)
	self := m.deps.Member
	if !found || !replica.IsInternal(t.Name, t.ID) || !p.Owned || p.Owner != self.NodeID || p.OwnerEpoch != self.Epoch {
		return notLeader
	}
	return p.LeaderEpoch
}
