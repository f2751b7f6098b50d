package controller

import (
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// evidence is what the last heartbeat of a broker's live epoch said is durable in the WALs that it holds, as far as
// metadata does not know it (PROTOCOL rule 16). Whoever scans such a WAL next, the broker itself or a recoverer, takes
// a scan that ends below for damage, so it has to be in metadata before the epoch ends there.
func (c *Controller) evidence(broker int32) (reports []*metadatapb.Command) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, heard := c.signOf(broker)
	if !heard {
		return nil
	}
	for _, e := range last.beat.WALs {
		w, known := c.state.WAL(e.WAL)
		//guard:refuse Holder HolderEpoch
		//guard:stays Holder the metadata would refuse the report, but only after a round of Raft
		//guard:stays HolderEpoch the metadata would refuse the report, but only after a round of Raft
		if !known || !w.Held || w.Holder != broker || w.HolderEpoch != last.beat.Epoch || e.Position <= w.Durable {
			continue
		}
		reports = append(reports, &metadatapb.Command{WallMs: c.h.Wall().UnixMilli(), Body: &metadatapb.Command_ReportWal{
			ReportWal: &metadatapb.ReportWal{
				Broker: broker, Epoch: last.beat.Epoch, Wal: e.WAL[:], Generation: w.Generation, Durable: e.Position,
			},
		}})
	}
	return reports
}
