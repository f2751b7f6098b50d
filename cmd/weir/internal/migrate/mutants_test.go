//go:build mutants

package migrate

import (
	"testing"

	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "cmd/weir/internal/migrate") }
