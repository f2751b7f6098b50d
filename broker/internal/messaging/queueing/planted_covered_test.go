//go:build mutants

package queueing_test

import (
	"testing"

	"github.com/weirmq/weir/internal/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) {
	mutanttest.EachIsFound(t, "broker/internal/messaging/queueing")
}
