package session

import (
	"fmt"

	"github.com/weirmq/weir/metadata"
)

// HasLevel reports whether the cluster's feature level is at least level, as far as this broker knows.
func (m *Member) HasLevel(level metadata.Level) (ok bool) {
	m.Meta.Read(func(s *metadata.State) { ok = s.Level() >= level })
	return ok
}

// NeedsLevel is the message for a feature that the cluster's feature level does not allow yet.
func NeedsLevel(feature string, level metadata.Level) string {
	return fmt.Sprintf("%s needs feature level %d; upgrade every node, then run weir cluster upgrade", feature, level)
}
