//go:build mutants

package rocketmq_test

import (
	"testing"

	"github.com/weirmq/weir/internal/mutant/mutanttest"
)

func TestEachCoveredBugIsFound(t *testing.T) {
	mutanttest.EachIsFound(t, "broker/internal/messaging/rocketmq")
}
