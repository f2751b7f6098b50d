package metadata

import "errors"

var (
	// ErrCorrupt is returned for bytes that are no command or snapshot: a bad checksum, length or field.
	ErrCorrupt = errors.New("metadata: corrupt")
	// ErrNewer is returned for bytes in a format newer than this program knows. Use the newer program.
	ErrNewer = errors.New("metadata: format is newer than this build supports")
	// ErrNoLeader is returned by a Service that did not propose a command, because it found no controller that leads.
	ErrNoLeader = errors.New("timed out finding the controller leader; check that a majority of controllers is reachable")
)
