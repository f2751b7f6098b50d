package remote

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
)

var (
	// ErrUnknown says that a command may be applied later, once, or was applied already, or never will be.
	ErrUnknown = errors.New("remote: outcome unknown")
	// ErrNoLeader is definite: no controller that leads was found in time, and nothing was proposed.
	ErrNoLeader = fmt.Errorf("remote: %w", metadata.ErrNoLeader)
	// ErrRefused is definite: the controllers do not take such a command.
	ErrRefused = errors.New("remote: rejected by the controllers")
	// ErrForeign says that the controllers at the addresses belong to another cluster.
	ErrForeign = errors.New("remote: the controllers belong to another cluster")
	// ErrClosed says that the client was closed.
	ErrClosed = errors.New("remote: closed")
	// ErrFenced says that the session's broker epoch is not live any more: the broker must end.
	ErrFenced = errors.New("remote: the broker epoch was fenced")
	// errSource is why an answer to Follow is not taken.
	errSource = errors.New("remote: response is not contiguous with the local replica")
)
