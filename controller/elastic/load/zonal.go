package load

import "math"

// zonalShareSteps rounds Broker.ZonalShare, because the balancer plans again whenever a broker's description changes.
const zonalShareSteps = 10

// zonalSample turns the Report.ZonalBytes of one broker epoch into a rate, smoothed like those of partitions.
type zonalSample struct {
	bytes   uint64
	samples int
	rate    float64
}

func (t *tracker) sampleZonal(r *polled) zonalSample {
	before, found := t.brokers[r.broker]
	if !found || before.epoch != r.Epoch || r.At <= before.at || r.ZonalBytes < before.zonal.bytes {
		return zonalSample{bytes: r.ZonalBytes}
	}
	s := before.zonal
	recent := float64(r.ZonalBytes-s.bytes) / r.At.Sub(before.at).Seconds()
	s.bytes = r.ZonalBytes
	s.samples = min(s.samples+1, smoothing)
	s.rate += (recent - s.rate) / float64(s.samples)
	return s
}

// setZonalShares gives each broker with zonal stores the share of all such brokers together. A broker's own share says
// little about the partitions that it may get: an empty one has none, and under a request budget a quiet one writes
// everything to zonal stores and a busy one nothing.
func (t *tracker) setZonalShares(c *Cluster) {
	var written, produced float64
	measured := map[int32]bool{}
	for _, b := range c.Brokers {
		if sample := t.brokers[b.ID].zonal; b.Zonal && b.Reported && sample.samples > 0 {
			measured[b.ID] = true
			written += sample.rate
		}
	}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; measured[p.Broker] {
			produced += p.Rates.In
		}
	}
	if produced <= negligible {
		return
	}
	share := math.Round(min(written/produced, 1)*zonalShareSteps) / zonalShareSteps
	for i := range c.Brokers {
		if b := &c.Brokers[i]; b.Zonal {
			b.ZonalShare = share
		}
	}
}
