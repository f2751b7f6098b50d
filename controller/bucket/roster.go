package bucket

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// Roster is where the nodes of a cluster were last known to be. That of a standalone server is empty.
type Roster struct {
	Addresses []string            // cluster addresses, and --join entries that lead to them
	Endpoints []metadata.Endpoint // Kafka listeners
}

// Roster reads the addresses in the marker and those of the brokers in the newest snapshot. Below
// metadata.LevelRecovery the marker has none, so controller-only nodes are missing.
func (b Bucket) Roster(sc *host.Scope) (Roster, error) {
	m, err := b.Marker(sc)
	if err != nil && !unreadable(err) {
		return Roster{}, err
	}
	r := Roster{Addresses: m.Addresses}
	s, err := b.Newest(sc, m.Snapshot)
	if s == nil {
		return r, err
	}
	for _, broker := range s.Brokers() {
		if broker.Address != "" {
			r.Addresses = append(r.Addresses, broker.Address)
			r.Endpoints = append(r.Endpoints, broker.Endpoints...)
		}
	}
	return r, nil
}

// Newest returns the newest snapshot that this release can read, or nil. known may be one that listings omit.
func (b Bucket) Newest(sc *host.Scope, known SnapshotID) (*metadata.State, error) {
	s, err := b.newestFrom(sc, known, known)
	if s != nil || err != nil || known == (SnapshotID{}) {
		return s, err
	}
	return b.newestFrom(sc, SnapshotID{}, known)
}

func (b Bucket) newestFrom(sc *host.Scope, first, known SnapshotID) (*metadata.State, error) {
	ids, _, err := b.snapshotsFrom(sc, first)
	if err != nil {
		return nil, err
	}
	if known != (SnapshotID{}) && !slices.Contains(ids, known) {
		ids = append(ids, known)
		slices.SortFunc(ids, SnapshotID.Compare)
	}
	for _, id := range slices.Backward(ids) {
		if s, err := b.Snapshot(sc, id); !unreadable(err) {
			return s, err
		}
	}
	return nil, nil
}

func unreadable(err error) bool { return Unusable(err) || errors.Is(err, metadata.ErrNewer) }

// newMarker returns the marker of the current metadata.
func (g *Guard) newMarker(v View) (m Marker) {
	var addresses []string
	if g.Addresses != nil {
		addresses = g.Addresses() // outside Read, because it takes the controller's lock
	}
	v.Read(func(s *metadata.State) {
		m.Progress = s.Progress()
		if s.Level() >= metadata.LevelRecovery {
			m.Addresses = addresses
		}
	})
	return m
}
