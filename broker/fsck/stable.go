package fsck

import (
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
)

// checkStable compares a partition's state with the offset at which metadata says that no transaction is open. A
// dormant partition reports that offset as its last stable offset without reading the state (rule 117).
func (c *checker) checkStable(s *streamCheck, state *partState) {
	// A state that was rebuilt after a loss may lack a transaction's marker. Such a partition is never dormant.
	if state.end != metadata.StableAt(c.state, s.meta.ID) || c.state.StateLosses(s.meta.ID) > 0 {
		return
	}
	for _, p := range state.producers {
		if p.open >= 0 {
			c.find(Finding{
				Kind: Checkpoint, Where: s.name(), Span: s.span(state.end, state.end), Do: doBug,
				What: fmt.Sprintf("metadata says that no transaction is open at offset %d, but producer %d has one from %d",
					state.end, p.id, p.open),
			})
			return
		}
	}
}
