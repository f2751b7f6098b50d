//go:build mutants

package drive_test

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "controller/drive") }
