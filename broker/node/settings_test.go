package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

const settingsPartitions = 6

// brokerSetting returns a value of DescribeConfigs.
func (c *client) brokerSetting(id int32, name string) (string, error) {
	resp, err := c.do(&kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id), ConfigNames: []string{name},
	}}})
	if err != nil {
		return "", err
	}
	return *resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value, nil
}

// requireSetting checks what every running broker reports.
func (c *crowd) requireSetting(name, want string) {
	c.t.Helper()
	c.pass(3 * time.Second)
	for _, p := range c.list {
		if p.node == nil || p.node.Broker() == nil {
			continue
		}
		var got string
		require.NoError(c.t, c.client(p, func(k *client) (err error) {
			got, err = k.brokerSetting(p.id, name)
			return err
		}))
		require.Equal(c.t, want, got, "%s on node %d", name, p.id)
	}
}

func (c *crowd) restartWithRetention(age time.Duration, peers ...*peer) {
	c.t.Helper()
	for _, p := range peers {
		if p.node != nil {
			c.stop(p)
		}
		p.cfg.Retention.Age = age
		c.boot(p)
		c.until(time.Minute, "the node serves", c.serve)
	}
}

// settingsCrowd forms a cluster of controller-only nodes and then brokers, with a record in each partition.
func settingsCrowd(t *testing.T, controllers, brokers int) *crowd {
	c := newCrowd(t, 1, controllers+brokers)
	for i, p := range c.list {
		p.cfg.Roles, p.cfg.Join = rpc.RoleBroker, p.cfg.Join[:controllers]
		if i < controllers {
			p.cfg.Roles = rpc.RoleController
		}
	}
	c.form()
	first := c.list[controllers]
	require.NoError(t, c.client(first, func(k *client) error { return k.createTopic(testTopic, settingsPartitions) }))
	c.pass(time.Second)
	for i := range int32(settingsPartitions) {
		require.NoError(t, c.client(c.owner(first, i), func(k *client) error {
			_, err := k.produce(i, "record")
			return err
		}))
	}
	return c
}

// expired counts the records that the first node's metadata shows as deleted.
func (c *crowd) expired() (records int) {
	c.list[0].node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		for _, id := range topic.Streams {
			p, _ := s.PartitionOf(id)
			records += int(p.LogStart)
		}
	})
	return records
}

func TestOneBrokersRetentionFlagDeletesNothing(t *testing.T) {
	c := settingsCrowd(t, 1, 3)
	stray, others := c.list[1], c.list[2:]
	c.restartWithRetention(time.Second, stray)
	c.requireSetting("log.retention.ms", "-1")
	require.True(t, stray.node.Health().Has(health.SettingsDiffer))
	require.False(t, stray.node.Health().Outage())
	require.False(t, others[0].node.Health().Has(health.SettingsDiffer))

	c.stop(others...)
	c.restartWithRetention(time.Second, stray) // it now leads every partition, and has heard from nobody
	c.pass(2 * time.Minute)
	c.requireSetting("log.retention.ms", "-1")
	require.Zero(t, c.expired())

	c.restartWithRetention(time.Second, others...)
	c.requireSetting("log.retention.ms", "1000")
	c.until(time.Minute, "the records expire", func() bool { return c.expired() == settingsPartitions })
	require.False(t, stray.node.Health().Has(health.SettingsDiffer))

	c.restartWithRetention(0, c.list[1:]...)
	c.requireSetting("log.retention.ms", "-1")
}

func TestARollingRestartOverrulesDeadNodes(t *testing.T) {
	c := settingsCrowd(t, 3, 2)
	c.restartWithRetention(time.Hour, c.list...)
	c.requireSetting("log.retention.ms", "3600000")
	c.kill(c.list[2])
	c.kill(c.list[4])
	c.restartWithRetention(time.Second, c.list[3])
	c.pass(70 * time.Second)
	c.requireSetting("log.retention.ms", "3600000") // the controllers still ask for it
	c.restartWithRetention(time.Second, c.list[:2]...)
	c.pass(70 * time.Second)
	c.requireSetting("log.retention.ms", "1000")
}

func TestTheFirstBrokersFlagsDoNotBindTheOthers(t *testing.T) {
	c := newCrowd(t, 1, 3)
	first := c.list[0]
	first.cfg.Retention.Age, first.cfg.DefaultPartitions = time.Second, 8
	c.boot(first)
	c.until(time.Minute, "the first node serves", c.serve)
	c.requireSetting("log.retention.ms", "1000")
	c.restartWithRetention(0, c.list[1:]...)
	c.requireSetting("log.retention.ms", "-1")
	c.requireSetting("num.partitions", "1")
}

func TestStandaloneSettingsFollowFlagsAndSurviveARestore(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	restart := func(change func(*node.Config)) {
		if r.node != nil {
			require.NoError(t, r.stop())
		}
		r.change = change
		require.NoError(t, r.boot())
	}
	settings := func() (values []string) {
		for _, name := range []string{"log.retention.ms", "offsets.retention.minutes", "num.partitions"} {
			r.client(func(c *client) error {
				value, err := c.brokerSetting(1, name)
				values = append(values, value)
				return err
			})
		}
		return values
	}
	flags := func(c *node.Config) {
		c.Retention.Age, c.Groups.OffsetRetention, c.DefaultPartitions = time.Hour, 1000*time.Hour, 4
	}
	restart(flags)
	require.Equal(t, []string{"3600000", "60000", "4"}, settings())
	restart(nil)
	require.Equal(t, []string{"-1", "60000", "1"}, settings(), "an omitted flag deletes no more than before")
	restart(flags)

	require.NoError(t, r.stop())
	r.change = func(*node.Config) {}
	r.loseDisksAndRestore()
	require.Equal(t, []string{"3600000", "60000", "4"}, settings())
	restart(func(c *node.Config) { c.GivenFlags = map[string]string{"retention": "", "group-offset-retention": ""} })
	require.Equal(t, []string{"-1", "10080", "4"}, settings())
}

// setDefault sets a dynamic default of all brokers, or deletes it for "".
func (c *client) setDefault(name, value string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
	if value == "" {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	resp, err := c.do(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func TestADynamicDefaultBeatsTheFlagsUntilItIsDeleted(t *testing.T) {
	c := settingsCrowd(t, 1, 2)
	set := func(value string) {
		require.NoError(t, c.client(c.list[1], func(k *client) error { return k.setDefault("log.retention.ms", value) }))
	}
	set("-1")
	c.restartWithRetention(time.Second, c.list[1:]...)
	c.pass(20 * time.Second)
	c.requireSetting("log.retention.ms", "-1")
	require.Zero(t, c.expired())
	set("")
	c.requireSetting("log.retention.ms", "1000")
	c.until(time.Minute, "the records expire", func() bool { return c.expired() == settingsPartitions })
}

func TestADynamicDefaultSurvivesARestore(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.setDefault("num.partitions", "5") })
	require.NoError(t, r.stop())
	r.change = func(c *node.Config) { c.DefaultPartitions = 2 }
	r.loseDisksAndRestore()
	var got string
	r.client(func(c *client) (err error) {
		got, err = c.brokerSetting(1, "num.partitions")
		return err
	})
	require.Equal(t, "5", got)
}
