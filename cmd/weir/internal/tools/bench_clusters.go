package tools

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/bench/omb"
)

// clusters returns the first cluster and those of --compare. An address shares the first cluster's driver and
// credentials, but not those of a profile that lacks it. A driver file has only its own.
func (o *benchOptions) clusters(cmd *cobra.Command, files []string,
) (all []omb.Cluster, conns []*cli.ClientOptions, err error) {
	driver := omb.DefaultDriver()
	if len(files) > 0 {
		if driver, err = readBenchFile("driver", files[0], omb.ParseDriver); err != nil {
			return nil, nil, err
		}
	}
	if err := o.conn.ReadEnvironment(); err != nil {
		return nil, nil, err
	}
	if cmd.Flags().Changed("broker") {
		driver.Name, driver.Connection.Brokers = "", "" // the name is that of the cluster at the file's address
	}
	withoutProfile := withDriverSecurity(o.conn, driver.Connection)
	if !driver.Connection.TLS && driver.Connection.User == "" {
		if o.profile, err = cli.ApplyProfile(cmd, driver.Connection.Brokers); err != nil {
			return nil, nil, err
		}
	}
	first := withDriverSecurity(o.conn, driver.Connection)
	first.Brokers = cmp.Or(driver.Connection.Brokers, first.Brokers)
	drivers, conns := []omb.Driver{driver}, []*cli.ClientOptions{&first}
	for _, target := range o.compare {
		other, conn := driver, withoutProfile
		if o.profile.Applied() && o.profile.Lists(profile.Kafka, target) {
			conn = first
		}
		other.Name, other.Warnings, conn.Brokers = "", nil, target
		if _, err := os.Stat(target); err == nil || !strings.Contains(target, ":") {
			if other, err = readBenchFile("driver", target, omb.ParseDriver); err != nil {
				return nil, nil, fmt.Errorf("--compare takes host:port or a driver file: %w", err)
			}
			if other.Connection.Brokers == "" {
				return nil, nil, fmt.Errorf("--compare %s: commonConfig has no bootstrap.servers", target)
			}
			conn = withDriverSecurity(cli.ClientOptions{Brokers: other.Connection.Brokers}, other.Connection)
		}
		drivers, conns = append(drivers, other), append(conns, &conn)
	}
	for i, conn := range conns {
		c := omb.Cluster{Name: conn.Brokers, Driver: drivers[i], Purge: purgeBenchTopic}
		if c.Driver.Name != "" {
			c.Name = fmt.Sprintf("%s (%s)", c.Driver.Name, conn.Brokers)
		}
		if slices.ContainsFunc(all, func(earlier omb.Cluster) bool { return earlier.Name == c.Name }) {
			c.Name += fmt.Sprintf(" #%d", i+1)
		}
		if c.Connect, err = conn.KafkaOptions(); err != nil {
			return nil, nil, o.profile.Explain(cli.ConnectError{Err: fmt.Errorf("%s: %w", c.Name, err)})
		}
		all = append(all, c)
	}
	return all, conns, nil
}

// withDriverSecurity fills in the TLS and SASL settings that the flags have left open.
func withDriverSecurity(conn cli.ClientOptions, file omb.Connection) cli.ClientOptions {
	conn.Inherited = &pflag.FlagSet{} // the environment is not read again
	conn.TLS = conn.TLS || file.TLS
	conn.Files.CA = cmp.Or(conn.Files.CA, file.TrustStore)
	if conn.Files.Cert == "" && conn.Files.Key == "" {
		conn.Files.Cert, conn.Files.Key = file.KeyStore, file.KeyStore
	}
	if conn.User == "" && conn.TokenFile == "" && file.User != "" {
		conn.Mechanism, conn.User, conn.Password = file.Mechanism, file.User, file.Password
	}
	return conn
}

// purgeBenchTopic ignores failures, because other brokers know no purge, and weir purges the topic later by itself.
func purgeBenchTopic(ctx context.Context, client *kgo.Client, topic string) {
	_, _ = kafkaops.PurgeTopic(ctx, client, topic, "")
}
