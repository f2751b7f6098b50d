//go:build mutants

package cluster_test

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "sim/cluster") }
