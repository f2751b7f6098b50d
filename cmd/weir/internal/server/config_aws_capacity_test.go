package server

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/machine"
)

// knownInstance is an AWS that only knows the instance's bandwidth. Without one, it refuses the request.
type knownInstance struct {
	AWS
	bandwidth int64
}

func (i knownInstance) Bandwidth(context.Context) (int64, error) {
	if i.bandwidth == 0 {
		return 0, errors.New("UnauthorizedOperation")
	}
	return i.bandwidth, nil
}

func TestInstanceMetadataSetsTheCapacity(t *testing.T) {
	const mib, cores = 1 << 20, 16
	const cluster = "--cluster-listen 127.0.0.1:9093 --join 127.0.0.1:9094 --objstore-config s.yaml "
	const broker, ebs = "--aws-metadata --roles broker ", "--aws-metadata --roles broker --volumes-ebs "
	for _, c := range []struct {
		args            string
		bandwidth, want int64
		warns           bool
	}{
		{broker, 400 * mib, 400 * mib, false},
		{broker, 1 << 40, machine.Type{Cores: cores, Bandwidth: 1 << 40}.Capacity(), false},
		{"--aws-metadata", 400 * mib, 320 * mib, false},
		{ebs, 400 * mib, 125 * mib, false},
		{ebs, 90 * mib, 90 * mib, false},
		{ebs + "--ebs-throughput 300", 400 * mib, 300 * mib, false},
		{ebs + "--ebs-type io2 --ebs-iops 1000", 400 * mib, 250 * mib, false},
		{ebs + "--ebs-type gp3a", 400 * mib, 125 * mib, false},
		{ebs + "--wal object", 400 * mib, 400 * mib, false},
		{broker, 0, 0, true},
		{broker + "--capacity 50MiB", 400 * mib, 0, false},
		{broker + "--bandwidth 50MiB", 400 * mib, 0, false},
		{"--aws-metadata --roles controller", 0, 0, false},
		{"--roles broker", 400 * mib, 0, false},
	} {
		t.Run(c.args, func(t *testing.T) {
			config, err := settings(t, "", strings.Fields(cluster+c.args)...)
			require.NoError(t, err)
			aws := &config.elastic.aws
			aws.session = knownInstance{bandwidth: c.bandwidth}
			var log strings.Builder
			require.Equal(t, c.want, aws.capacity(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), &config, cores))
			require.Equal(t, c.warns, strings.Contains(log.String(), "allow ec2:DescribeInstanceTypes"), log.String())
		})
	}
}
