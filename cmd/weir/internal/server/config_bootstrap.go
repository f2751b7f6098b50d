package server

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
)

// bootstrapSettings name the brokers at which Kafka clients bootstrap.
type bootstrapSettings struct {
	optionalSteps

	typed []string
	ids   []int32 // set by validate
}

func (b *bootstrapSettings) flags(f *pflag.FlagSet) {
	f.StringSliceVar(&b.typed, "bootstrap-brokers", nil, "node IDs of all brokers to which clients' bootstrap.servers "+
		"lead; when another broker is lost, Java producers are then told to bootstrap again instead of waiting 30 s")
}

func (b *bootstrapSettings) validate(c *serverConfig) error {
	if len(b.typed) > 0 && c.ClusterListen == "" {
		return errors.New("--bootstrap-brokers applies only in cluster mode; also set --cluster-listen, or remove it")
	}
	b.ids = nil
	for _, text := range b.typed {
		id, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
		if err != nil || id < 0 {
			return fmt.Errorf("--bootstrap-brokers %.80q: expected the --node-id of each broker, such as 1,2,3", text)
		}
		b.ids = append(b.ids, int32(id))
	}
	return nil
}

func (b *bootstrapSettings) apply(_ host.Host, _ *serverConfig, cfg *node.Config) error {
	cfg.Listeners.BootstrapBrokers = b.ids
	return nil
}
