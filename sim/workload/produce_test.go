package workload

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/sim/check"
)

func TestOnlyAnAbandonedBatchJustifiesAnOutOfOrderError(t *testing.T) {
	acknowledged := sending{Op: check.Op{Idempotent: true, Outcome: check.OK}, ended: true}
	abandoned := sending{Op: check.Op{Idempotent: true, Outcome: check.Failed}, ended: true}
	refused := sending{Op: check.Op{Idempotent: true}, refused: true}
	assert.Contains(t, beforeGap([]sending{acknowledged, refused}), refused)
	assert.Contains(t, beforeGap([]sending{refused, abandoned}), refused)
	assert.NotContains(t, beforeGap([]sending{acknowledged, abandoned, refused}), refused)
}
