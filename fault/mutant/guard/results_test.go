package guard

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVerdicts(t *testing.T) {
	for outcomes, want := range map[string]Verdict{
		"failed core seed 7\tfailed wal TestLog\t-\t-": BySeed,
		"passed 3\tfailed wal TestLog\t-\t-":           OnlyByTest,
		"passed 0\tpassed 2\tfailed broker TestX\t-":   OnlyByTest,
		"-\tfailed wal TestLog\t-\t-":                  ByTest,
		"passed 3\tpassed 2\t-\t-":                     Unfinished,
		"-\t-\t-\ta second guard follows":              Unfinished,
		"passed 3\tpassed 0\tpassed 0\ta reason":       Explained,
		"passed 0\tpassed 0\tpassed 0\t-":              NeverActs,
		"passed 0\tpassed 0\tpassed 1\t-":              Survived,
	} {
		text := header + "wal:Log.sync:Sync\tsync\t" + outcomes + "\n"
		results, err := Parse(text)
		require.NoError(t, err)
		assert.Equal(t, want, results[0].Verdict(), outcomes)
		assert.Equal(t, text, Format(results))
	}
}

func TestMalformedResultsAreRefused(t *testing.T) {
	for _, line := range []string{
		"a\tsync\t-\t-\t-", "a\tlock\t-\t-\t-\t-", "a\tsync\tfailed\t-\t-\t-", "a\tsync\t-\tpassed many\t-\t-",
	} {
		_, err := Parse(line)
		assert.Error(t, err, line)
	}
}

func TestTallyCountsEachGuardOnce(t *testing.T) {
	noticed := Outcome{Ran: true, Failed: "core seed 1"}
	table := Tally([]Result{{Class: Sync, Seeds: noticed}, {Class: Release, Seeds: noticed}, {Class: Release}})
	assert.Equal(t, []Row{
		{"Listed", []int{0, 1, 2}, 3},
		{BySeed.String(), []int{0, 1, 1}, 2},
		{OnlyByTest.String(), []int{0, 0, 0}, 0},
		{Survived.String(), []int{0, 0, 0}, 0},
		{Unfinished.String(), []int{0, 0, 1}, 1},
	}, table.Rows)
}
