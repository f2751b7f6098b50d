package pagetest

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/timeline"
)

// Named returns the page that some output names, and its chart.
func Named(t testing.TB, output string) (page string, _ *timeline.Chart) {
	t.Helper()
	match := regexp.MustCompile(`See this run in a browser: (.*)`).FindStringSubmatch(output)
	require.NotNil(t, match, "the output names no page:\n%s", output)
	text, err := os.ReadFile(match[1])
	require.NoError(t, err)
	return string(text), Chart(t, string(text))
}

// Chart returns the first chart of a page.
func Chart(t testing.TB, page string) *timeline.Chart {
	t.Helper()
	match := regexp.MustCompile(`data-chart="([^"]*)"`).FindStringSubmatch(page)
	require.NotNil(t, match)
	packed, err := base64.StdEncoding.DecodeString(match[1])
	require.NoError(t, err)
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	chart := &timeline.Chart{}
	require.NoError(t, json.NewDecoder(reader).Decode(chart))
	return chart
}

// Styles returns the style of each item of a lane.
func Styles(lane *timeline.Lane) (styles []timeline.Style) {
	for i := range lane.Items {
		styles = append(styles, lane.Items[i].Style)
	}
	return styles
}

// Journey returns the style of each item that has a record.
func Journey(chart *timeline.Chart, record string) (styles []timeline.Style) {
	for _, item := range chart.Items {
		if slices.Contains(item.Records, record) {
			styles = append(styles, item.Style)
		}
	}
	return styles
}
