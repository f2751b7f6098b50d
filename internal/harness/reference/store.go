package reference

import (
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/elastic/cost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// getBytes is a data block at full scale, the least that a GET of records reads.
const getBytes = 512 << 10

// storeMeter measures the object store at full scale.
type storeMeter struct {
	scale     byteScale
	sizes     map[string]int64 // by key
	stored    int64
	written   int64
	extraGets int64 // that reads of records would take at full scale
}

func (m *storeMeter) onPut(key string, p []byte) {
	size := m.scale.realSize(p)
	m.stored += size - m.sizes[key]
	m.written += size
	m.sizes[key] = size
}

func (m *storeMeter) onDelete(key string) {
	m.stored -= m.sizes[key]
	delete(m.sizes, key)
}

func (m *storeMeter) requests(c sim.StoreCounts) cost.Requests {
	return cost.Requests{
		Put:    float64(c.Puts + c.Conflicts + c.Lists),
		Get:    float64(c.Gets+c.Heads) + float64(m.extraGets),
		Delete: float64(c.Deletes),
	}
}

func (m *storeMeter) wrap(s objectstore.Store) objectstore.Store { return meteredReads{s, m} }

type meteredReads struct {
	objectstore.Store
	meter *storeMeter
}

// GetRange implements objectstore.Store.
func (s meteredReads) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	err := s.Store.GetRange(sc, key, off, dst)
	if err == nil {
		s.meter.extraGets += (s.meter.scale.wireSize(sim.OpStoreGet, dst) - int64(len(dst))) / getBytes
	}
	return err
}
