package kafkaops

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPositionReadsTimes(t *testing.T) {
	for text, want := range map[string]string{
		"2027-01-08":                "2027-01-08T00:00:00Z",
		"2027-01-08 21:21":          "2027-01-08T21:21:00Z",
		"2027-01-08t21:21":          "2027-01-08T21:21:00Z",
		"2027-01-08 21:21:05 UTC":   "2027-01-08T21:21:05Z",
		"2027-01-08T21:21:05.250":   "2027-01-08T21:21:05.25Z",
		"2027-01-08 21:21+01:00":    "2027-01-08T20:21:00Z",
		"2027-01-08 21:21:05 -0500": "2027-01-09T02:21:05Z",
		"2027-01-08T21:21:05Z":      "2027-01-08T21:21:05Z",
	} {
		var p Position
		require.NoError(t, p.Set(text), text)
		ms, isTime := p.Time()
		require.True(t, isTime, text)
		require.Equal(t, want, time.UnixMilli(ms).UTC().Format(time.RFC3339Nano), text)
	}
	for _, text := range []string{"2027-01-08 25:00", "2027-01-08 21:21 CET", "08.01.2027", "2027-01-08 9:21 PM"} {
		require.ErrorContains(t, new(Position).Set(text), "expected start, end", text)
	}
}
