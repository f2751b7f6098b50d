package session

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

// Propose makes one attempt to get cmd applied. A refusal is a RefusedError.
func Propose(sc *host.Scope, meta metadata.Service, doing string, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	res, err := meta.Propose(sc, cmd)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", doing, err)
	}
	if res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		return nil, RefusedError(doing, res)
	}
	return res, nil
}

const (
	// BulkCommands bounds a broker's administrative commands in flight. It is half of what the controller leader takes at
	// a time, so that commits and failovers wait for about one round behind them.
	BulkCommands = 128
	// bulkCommandBytes is the size from which a command counts as several. The leader checks its room for metadata before
	// the commands in flight are applied, so together they must add little.
	bulkCommandBytes = 512
)

// ProposeBulk proposes a command of which there may be thousands at once. Concurrent calls share the controllers' syncs
// and round trips. It waits for a leader until sc ends, and never repeats a command whose outcome is unknown.
func (m *Member) ProposeBulk(sc *host.Scope, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	weight := min(1+int64(len(metadata.EncodeCommand(cmd)))/bulkCommandBytes, BulkCommands)
	if err := m.bulk.Acquire(sc, weight); err != nil {
		return nil, err
	}
	defer m.bulk.Release(weight)
	for sc.Err() == nil {
		if res, err := m.Meta.Propose(sc, cmd); !errors.Is(err, metadata.ErrNoLeader) {
			return res, err
		}
	}
	return nil, sc.Err()
}

// ErrRefused is wrapped by errors that say the controller refused a command of this broker.
var ErrRefused = errors.New("broker: the controller rejected the request")

// ErrStreamDeleted is the ErrRefused of a command whose topic was deleted before it was applied.
var ErrStreamDeleted = fmt.Errorf("%w", ErrRefused)

// ErrNoHole is the ErrRefused of a command about lost offsets that the range no longer has.
var ErrNoHole = fmt.Errorf("%w", ErrRefused)

// RefusedError says what was refused and why.
func RefusedError(doing string, res *metadatapb.Result) error {
	probe.Hit(probe.BrokerCommandRefused)
	kind := ErrRefused
	switch res.GetRefusal() {
	case metadatapb.Refusal_REFUSAL_FENCED, metadatapb.Refusal_REFUSAL_NOT_HOLDER,
		metadatapb.Refusal_REFUSAL_GENERATION, metadatapb.Refusal_REFUSAL_UNKNOWN_BROKER:
		kind = stream.ErrFenced
	case metadatapb.Refusal_REFUSAL_STREAM_DELETED:
		kind = ErrStreamDeleted
	case metadatapb.Refusal_REFUSAL_NO_HOLE:
		kind = ErrNoHole
	}
	return fmt.Errorf("%s: %w: %s (%s)", doing, kind, res.GetDetail(), res.GetRefusal())
}
