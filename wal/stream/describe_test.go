package stream

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzDescribeObject(f *testing.F) {
	text, err := os.ReadFile("testdata/object-v1.hex")
	require.NoError(f, err)
	var digits []string
	for line := range strings.Lines(string(text)) {
		dump, _, _ := strings.Cut(line, "|")
		digits = append(digits, strings.Fields(dump)[1:]...)
	}
	sample, err := hex.DecodeString(strings.Join(digits, ""))
	require.NoError(f, err)
	runs, err := DescribeObject("", sample)
	require.NoError(f, err)
	require.NotEmpty(f, runs)
	f.Add(sample)
	f.Add(sample[1:])
	f.Fuzz(func(t *testing.T, p []byte) {
		runs, _ := DescribeObject("", p)
		for _, run := range runs {
			require.LessOrEqual(t, run.Start, run.End)
			require.Less(t, run.Bytes+run.CheckpointBytes, int64(len(p)))
		}
	})
}
