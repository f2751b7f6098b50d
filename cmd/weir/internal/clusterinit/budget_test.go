package clusterinit

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBudgetIsOfferedForAnUnknownS3Server(t *testing.T) {
	aws := strings.Replace(bucket, "127.0.0.1:1", "s3.us-east-1.amazonaws.com", 1)
	for _, c := range []struct {
		store, budget, line string
		offered             bool
	}{
		{bucket, "", "\n# wal-budget: none\n", true},
		{bucket, "None", "\nwal-budget: none\n", false},
		{aws, "", "\n# wal-budget: none\n", false},
		{aws, "25/s", "\nwal-budget: 25\n", false},
	} {
		o := options(t, "a b c", c.store)
		o.Budget = c.budget
		result, err := Create(o)
		require.NoError(t, err)
		require.Equal(t, c.offered, result.MayBeSelfHosted, c)
		_, err = Add(Options{Dir: o.Dir, Hosts: []string{"d"}, ValidFor: o.ValidFor, Now: o.Now, CheckCloud: o.CheckCloud})
		require.NoError(t, err)
		for _, node := range []string{"node-1", "node-4"} {
			require.Contains(t, contents(t, o.Dir)[node+"/"+ConfigFile], c.line, c)
		}
	}
}

func TestABudgetWithoutEffectIsRefused(t *testing.T) {
	for budget, want := range map[string]string{"0": "expected auto, none", "none": "only with --wal object"} {
		o := options(t, "localhost", "")
		o.Budget = budget
		_, err := Create(o)
		require.ErrorContains(t, err, want)
	}
}
