package server

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

var commitPolicies = map[string]wal.CommitPolicy{
	"adaptive":                       {Adaptive: true},
	" Immediate ":                    {},
	"delay=500us":                    {Delay: 500 * time.Microsecond},
	"Delay = 2 ms, Size = 256 KiB,":  {Delay: 2 * time.Millisecond, Bytes: 256 << 10},
	"size: 1MB; delay: 0.1s":         {Delay: 100 * time.Millisecond, Bytes: 1_000_000},
	"rate=500/s":                     {Rate: 500},
	"rate=10 Hz,adaptive":            {Adaptive: true, Rate: 10},
	"delay=1ms,size=16m,rate=100000": {Delay: time.Millisecond, Bytes: 16 << 20, Rate: 100_000},
}

var commitPolicyErrors = map[string]string{
	"":                          "expected adaptive, immediate, or rules",
	"fast":                      `rule "fast": expected adaptive`,
	"2ms":                       "such as delay=2ms",
	"delay=2":                   "a duration with a unit",
	"delay=1,5ms":               "a duration with a unit",
	"delay=0":                   "delay must be positive and at most 100ms",
	"delay=-1ms":                "delay must be positive",
	"delay=101ms":               "at most 100ms",
	"delay=1s":                  "use adaptive with a lower --wal-budget",
	"delay=1ms,delay=2ms":       "delay is given twice",
	"size=64KiB":                "size needs a time bound",
	"size=0,delay=1ms":          "size must be positive and at most 16MiB",
	"size=1TiB,delay=1ms":       "at most 16MiB",
	"size=big":                  "a size such as 256KiB",
	"rate=0":                    "between 10 and 1000000",
	"rate=9":                    "between 10 and 1000000",
	"rate=99999999999999999999": "between 10 and 1000000",
	"rate=3,000":                "takes no commas",
	"rate=500/m":                "commits per second",
	"adaptive=false":            "adaptive takes no value",
	"adaptive,delay=1ms":        "combine it only with rate",
	"immediate,rate=100":        "immediate never waits",
}

func TestParseCommitPolicy(t *testing.T) {
	for text, want := range commitPolicies {
		got, err := parseCommitPolicy(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range commitPolicyErrors {
		_, err := parseCommitPolicy(text)
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzParseCommitPolicy(f *testing.F) {
	for text := range commitPolicies {
		f.Add(text)
	}
	for text := range commitPolicyErrors {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		policy, err := parseCommitPolicy(text)
		if err != nil {
			return
		}
		require.NoError(t, policy.Validate())
		again, err := parseCommitPolicy(policy.String())
		require.NoError(t, err)
		require.Equal(t, policy, again)
	})
}

func TestWALCommitReachesTheNode(t *testing.T) {
	policy := func(file string, args ...string) string {
		s, err := settings(t, file, args...)
		require.NoError(t, err)
		cfg, err := s.node()
		require.NoError(t, err)
		return cfg.WALCommit.String()
	}
	const file = "wal-commit: delay=2ms, size=64k\n"
	require.Equal(t, "adaptive", policy(""))
	require.Equal(t, "adaptive", policy("", "--wal", "object"))
	require.Equal(t, "delay=2ms,size=64KiB", policy(file))
	t.Setenv("WEIR_WAL_COMMIT", "rate=200")
	require.Equal(t, "rate=200", policy(file))
	require.Equal(t, "immediate", policy(file, "--wal-commit", "immediate"))
	require.Equal(t, "rate=200", policy("", "--wal", "object"))
}

func TestWALLingerBelongsToTheAdaptivePolicy(t *testing.T) {
	for flags, want := range map[string]time.Duration{
		"--wal-commit=adaptive":                          100 * time.Millisecond,
		"--wal-linger=2s":                                2 * time.Second,
		"--wal-commit=adaptive,rate=50 --wal-linger=5ms": 5 * time.Millisecond,
		"--wal-commit=immediate":                         objectwal.NoLinger,
	} {
		s, err := settings(t, "", strings.Fields("--wal=object "+flags)...)
		require.NoError(t, err, flags)
		cfg, err := s.node()
		require.NoError(t, err, flags)
		require.Equal(t, want, cfg.WALLinger, flags)
	}
	_, err := settings(t, "", "--wal=object", "--wal-commit=immediate", "--wal-linger=20ms")
	require.ErrorContains(t, err, "--wal-linger 20ms applies only to --wal-commit adaptive")
}
