package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestARestartDoesNotMeasureLargeMetadataBeforeRecovery(t *testing.T) {
	const mib, most = 1 << 20, 48 << 20
	for name, c := range map[string]struct {
		measured, grown int64
		age             time.Duration
		due             bool
	}{
		"small":           {mib, 0, 0, true},
		"large":           {8 * mib, mib, time.Second, false},
		"a minute later":  {8 * mib, mib, time.Minute, true},
		"twice the size":  {8 * mib, 9 * mib, time.Second, false},
		"only a long log": {0, 9 * mib, time.Second, false},
		"little room":     {24 * mib, 0, time.Second, true},
	} {
		e := sizeEstimate{measured: c.measured, grown: c.grown, index: 1}
		require.Equal(t, c.due, e.due(host.Time(c.age), 2, most), name)
	}
}

func TestLargeMetadataIsMeasuredInProportionToItsChanges(t *testing.T) {
	const mib, most = 1 << 20, 48 << 20
	for name, c := range map[string]struct {
		measured, grown int64
		age             time.Duration
		due             bool
	}{
		"a small change":           {8 * mib, 1000, time.Minute, false},
		"a small change, long ago": {8 * mib, 1000, 4 * time.Minute, true},
		"a sixteenth":              {8 * mib, mib, time.Minute, true},
		"fast growth":              {8 * mib, 4 * mib, time.Second, false},
		"twice the size":           {8 * mib, 9 * mib, time.Second, true},
		"fast growth, little room": {24 * mib, 4 * mib, time.Second, true},
	} {
		e := sizeEstimate{measured: c.measured, grown: c.grown, index: 1, at: 1, took: 100 * time.Millisecond}
		require.Equal(t, c.due, e.due(host.Time(c.age), 2, most), name)
	}
}
