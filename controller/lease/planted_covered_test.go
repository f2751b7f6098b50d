//go:build mutants

package lease_test

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "controller/lease") }
