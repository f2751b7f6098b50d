//go:build mutants

package tunnel

import (
	"testing"

	"github.com/weirmq/weir/internal/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) {
	mutanttest.EachIsFound(t, "broker/internal/zoneroute/tunnel")
}
