package session

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/stream"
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

// ErrRefused is wrapped by errors that say the controller refused a command of this broker.
var ErrRefused = errors.New("broker: the controller rejected the request")

// RefusedError says what was refused and why.
func RefusedError(doing string, res *metadatapb.Result) error {
	probe.Hit(probe.BrokerCommandRefused)
	kind := ErrRefused
	switch res.GetRefusal() {
	case metadatapb.Refusal_REFUSAL_FENCED, metadatapb.Refusal_REFUSAL_NOT_HOLDER,
		metadatapb.Refusal_REFUSAL_GENERATION, metadatapb.Refusal_REFUSAL_UNKNOWN_BROKER:
		kind = stream.ErrFenced
	}
	return fmt.Errorf("%s: %w: %s (%s)", doing, kind, res.GetDetail(), res.GetRefusal())
}
