//go:build mutants

package migrate

import (
	"testing"

	"github.com/weirmq/weir/internal/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "cmd/weir/internal/migrate") }
