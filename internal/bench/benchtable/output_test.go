package benchtable

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatIsPublishedOfAnOutput(t *testing.T) {
	const failure = "**This measurement has failed, wholly or in part.**\n"
	for _, test := range []struct {
		name      string
		output    Output
		want, err string
	}{{
		name:   "only the rows and the columns that have something",
		output: Output{Text: "Title\n\n| A | B | C |\n| --- | --- | --- |\n| a\\|b |  | 1 |\nlog\n|  |  | 2 |\n\nDone.\n"},
		want:   "| A | C |\n| --- | --- |\n| a\\|b | 1 |\n|  | 2 |\n",
	}, {
		name:   "two tables, and one without rows",
		output: Output{Text: "| A |\n| --- |\n| 1 |\n\n| B |\n| --- |\n\n| C |\n| --- |\n| 2 |\n"},
		want:   "| A |\n| --- |\n| 1 |\n\n| C |\n| --- |\n| 2 |\n",
	}, {
		name: "the runs of sub-benchmarks",
		output: Output{Text: "goos: linux\nBenchmarkX/stored-2 \t 1\t 9000 copies/s\t 21.50 cpu-µs/copy\n" +
			"BenchmarkX/stored-2 \t 1\t 8000 copies/s\t 22.50 cpu-µs/copy\nBenchmarkX/read \t 1\t 7 copies/s\nPASS\n"},
		want: "| Case | Measure | Result |\n| --- | --- | --- |\n| stored | `copies/s` | 8,500 (8,000–9,000) |\n" +
			"| stored | `cpu-µs/copy` | 22 (21.5–22.5) |\n| read | `copies/s` | 7 |\n",
	}, {
		name:   "a benchmark with a failed run",
		output: Output{Text: "BenchmarkX-2 \t 3\t 1.8 s/op\nBenchmarkX-2 \t--- FAIL: BenchmarkX-2\nFAIL\n", Failed: true},
		want:   "| Measure | Result |\n| --- | --- |\n| `s/op` | 1.8 |\n\n" + failure,
	}, {
		name: "a failure before any result", output: Output{Failed: true}, want: failure,
	}, {
		name: "a success without results", output: Output{Text: "PASS\n"}, err: "no results",
	}, {
		name: "a short row", output: Output{Text: "| A | B |\n| --- | --- |\n| 1 |\n"}, err: "as many columns",
	}} {
		got, err := test.output.Markdown()
		if test.err != "" {
			require.ErrorContains(t, err, test.err, test.name)
			continue
		}
		require.NoError(t, err, test.name)
		require.Equal(t, test.want, got, test.name)
	}
}
