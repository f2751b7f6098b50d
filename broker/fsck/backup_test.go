package fsck_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
)

func TestCorruptClusterKeysAreReported(t *testing.T) {
	s := killed(t)
	for _, kind := range []string{"/marker", "/epochs/", "/snapshots/0"} {
		require.NoError(t, s.check(fsck.Options{}).Err())
		keys := slices.Collect(maps.Keys(s.objects))
		key := slices.Max(slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(key, kind) }))
		s.objects[key][30] ^= 1
		findings := s.check(fsck.Options{}).Findings
		require.Len(t, findings, 1)
		require.Equal(t, "object "+key, findings[0].Where)
		s.objects[key][30] ^= 1
	}
}
