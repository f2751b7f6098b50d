package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
)

func TestBootstrapBrokers(t *testing.T) {
	for _, c := range []struct {
		file, args string
		want       []int32
		refusal    string
	}{
		{args: clusterArgs},
		{args: clusterArgs + "--bootstrap-brokers 0,2 --bootstrap-brokers 100", want: []int32{0, 2, 100}},
		{args: clusterArgs, file: "bootstrap-brokers: [1, 2, 3]", want: []int32{1, 2, 3}},
		{args: clusterArgs, file: "bootstrap-brokers: 1, 2", want: []int32{1, 2}},
		{args: clusterArgs + "--bootstrap-brokers weir-1:9092", refusal: `"weir-1:9092": expected the --node-id`},
		{args: clusterArgs + "--bootstrap-brokers=-1", refusal: `"-1": expected the --node-id`},
		{args: "--bootstrap-brokers 1", refusal: "applies only in cluster mode"},
	} {
		config, err := settings(t, c.file, strings.Fields(c.args)...)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal)
			continue
		}
		require.NoError(t, err)
		var cfg node.Config
		require.NoError(t, config.bootstrap.apply(nil, &config, &cfg))
		require.Equal(t, c.want, cfg.Listeners.BootstrapBrokers, c.args+c.file)
	}
}
