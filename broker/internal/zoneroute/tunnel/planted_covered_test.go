//go:build mutants

package tunnel

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) {
	mutanttest.EachIsFound(t, "broker/internal/zoneroute/tunnel")
}
