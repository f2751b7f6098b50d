package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGrantedEpochIsNeverLost(t *testing.T) {
	for name, c := range map[string]struct {
		next producerEpoch
		lost bool
	}{
		"higher": {producerEpoch{7, 6}, false}, "repeated": {producerEpoch{7, 5}, true},
		"lower": {producerEpoch{7, 4}, true}, "new producer id": {producerEpoch{8, 6}, true},
	} {
		g := grantedEpochs{}
		require.NoError(t, g.add("a", nil, producerEpoch{7, 5}))
		require.NoError(t, g.add("a", nil, producerEpoch{7, 3}), "a concurrent response that arrived late")
		require.NoError(t, g.add("b", g["b"], producerEpoch{9, 0}))
		require.Equal(t, c.lost, g.add("a", g["a"], c.next) != nil, name)
	}
}
