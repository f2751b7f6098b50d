package main

import (
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
)

func TestRetentionFlags(t *testing.T) {
	for arg, want := range map[string]*broker.Retention{
		"--retention=7d": {Age: 168 * time.Hour}, "--retention=1d12h": {Age: 36 * time.Hour},
		"--retention=90s": {Age: 90 * time.Second}, "--retention-bytes=2GiB": {Bytes: 2 << 30},
		"--retention=unlimited": {}, "--retention=-1": {}, "--retention-bytes=unlimited": {},
		"--retention=7": nil, "--retention=0": nil, "--retention=-7d": nil, "--retention=7days": nil,
		"--retention=999999d": nil, "--retention=1us": nil, "--retention-bytes=0": nil, "--retention-bytes=much": nil,
	} {
		var got broker.Retention
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		retentionFlags(f, &got)
		if err := f.Parse([]string{arg}); want == nil {
			require.ErrorContains(t, err, "or unlimited", arg)
		} else {
			require.NoError(t, err)
			require.Equal(t, *want, got, arg)
		}
	}
}
