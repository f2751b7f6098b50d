//go:build mutants

package group

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) {
	mutanttest.EachIsFound(t, "broker/internal/groupcoord/group")
}
