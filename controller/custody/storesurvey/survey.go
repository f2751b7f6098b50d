package storesurvey

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// method succeeds if a broker has the stores of all WALs of the broker whose id is in the request.
	method   = rpc.BulkMethod | 26
	callWait = time.Second
)

var (
	errMalformed  = errors.New("the request is not a broker id of four bytes")
	errLacksStore = errors.New("the broker lacks a store of that WAL")
)

// Endpoint answers surveys from a broker's configured stores and its metadata, which read provides.
func Endpoint(stores *bucket.WALStores, read func(func(*metadata.State))) rpc.Endpoint {
	serve := func(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
		if len(request) != 4 {
			return nil, errMalformed
		}
		asker := int32(binary.BigEndian.Uint32(request))
		var separate []metadata.WALStore
		var zonal [][]metadata.ZonalStore
		read(func(s *metadata.State) {
			for _, w := range s.WALs() {
				if w.Broker == asker && w.State != metadatapb.WalState_WAL_STATE_RELEASED {
					separate = append(separate, w.Store)
					zonal = append(zonal, s.ZonalList(w.ID).Stores)
				}
			}
		})
		if slices.ContainsFunc(separate, stores.Lacks) {
			return nil, errLacksStore
		}
		for _, list := range zonal {
			if _, err := stores.Zonal.OpenForRecovery(list); err != nil {
				return nil, errLacksStore
			}
		}
		return nil, nil
	}
	return rpc.Endpoint{Method: method, Name: "node.hasstores", Handler: serve}
}

// Survey remembers who has confirmed during one spell of trouble. The zero value is ready.
type Survey struct {
	confirmed []custody.Epoch
}

// Complete asks the brokers of which view cannot tell whether they reach the WAL at own, and sets their HasStores. A
// nil view says that the trouble is over.
func (s *Survey) Complete(sc *host.Scope, h host.Host, pool *rpc.Pool, view *custody.View, own custody.Site) {
	if view == nil {
		s.confirmed = nil
		return
	}
	brokers := view.MayHaveStores(own)
	if len(brokers) == 0 {
		return
	}
	request := binary.BigEndian.AppendUint32(nil, uint32(own.Creator))
	// Each fails only if sc ends, and the caller then stops too.
	_ = fanout.Each(sc, h, len(brokers), len(brokers), func(sc *host.Scope, i int) error {
		b := brokers[i]
		// A broker is not asked twice, so that one lost response does not start the wait for its evidence again.
		b.HasStores = slices.Contains(s.confirmed, custody.Epoch{Broker: b.ID, Epoch: b.Epoch})
		if !b.HasStores {
			_, err := pool.Call(sc, b.Address, method, request, callWait)
			b.HasStores = err == nil
		}
		return nil
	})
	s.confirmed = nil
	for _, b := range brokers {
		if b.HasStores {
			s.confirmed = append(s.confirmed, custody.Epoch{Broker: b.ID, Epoch: b.Epoch})
		}
	}
}
