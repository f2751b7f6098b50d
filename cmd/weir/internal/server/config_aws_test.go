package server

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWSFlagCombinations(t *testing.T) {
	const cluster, fleet = "--cluster-listen 127.0.0.1:9093 --objstore-config s.yaml ", "--fleet aws --scale 1..6 "
	const ebs = cluster + "--aws-metadata --volumes-ebs "
	for args, want := range map[string]string{
		cluster + fleet + "--aws-spot-group a":      "",
		cluster + fleet + "--aws-on-demand-group a": "",
		ebs + "--ebs-type io2 --ebs-iops 1000":      "",

		cluster + fleet + "--aws-spot-group a=x,b=y,c=z --aws-on-demand-group a=w": "",
		cluster + fleet + "--aws-spot-group a=x,b=z --aws-on-demand-group y":       "write both as ZONE=NAME",

		cluster + fleet + "--aws-spot-group env=x --aws-on-demand-group y": "",
		cluster + fleet + "--aws-spot-group a=x,b=y,c=z,d=w":               "raise the maximum to at least 8",
		cluster + fleet + "--aws-spot-group a=x,b=x":                       `"x" is named twice`,
		cluster + fleet + "--aws-spot-group a=x,a=y":                       "both the spot pool of zone a",
		cluster + fleet + "--aws-spot-group a=x,y":                         `entry "y" of "a=x,y": expected ZONE=NAME`,

		cluster + "--spot --wal volume": "must outlive its instance",
		cluster + "--spot":              "",
		cluster + fleet:                 "--fleet aws requires --aws-spot-group",
		cluster + "--aws-spot-group a":  "only with --fleet aws",
		cluster + fleet + "--aws-spot-group a --aws-on-demand-group a": `both name "a"`,
		"--aws-metadata":                  "only in cluster mode",
		cluster + "--aws-metadata --spot": "--aws-metadata sets",
		cluster + "--volumes-ebs":         "requires --aws-metadata",
		ebs + "--volumes-exec program":    "replaces --volumes",
		cluster + "--ebs-iops 4000":       "only with --volumes-ebs",
		ebs + "--ebs-type io2":            "requires --ebs-iops",
	} {
		if _, err := settings(t, "", strings.Fields(args)...); want == "" {
			require.NoError(t, err, args)
		} else {
			require.ErrorContains(t, err, want, args)
		}
	}
}

func TestDrainEndsBeforeTheNoticeDeadline(t *testing.T) {
	now, n := time.Unix(1e9, 0), noticed{drain: 100 * time.Second}
	require.Equal(t, n.drain, n.drainBefore(time.Time{}, now))
	for left, want := range map[time.Duration]time.Duration{
		time.Hour: n.drain, time.Minute: 40 * time.Second, 5 * time.Second: time.Second, -time.Hour: time.Second,
	} {
		require.Equal(t, want, n.drainBefore(now.Add(left), now))
	}
}
