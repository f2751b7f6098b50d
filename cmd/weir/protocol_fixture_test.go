package main

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/grpcwire/h2grpc"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore/filestore"
)

// testdata/protocols/COMMIT has four fixtures of each version from 0.3.0 on: a standalone server with its WAL on a
// volume and a diskless one, each stopped cleanly and with kill -9. A diskless fixture is only the bucket. Each holds
// the following twice: once uploaded by a restart, and once written after it, which a crash leaves in the WAL and the
// metadata log.
//
//   - SQS queues with deleted, waiting, delayed and leased messages, and FIFO groups with deduplication ids.
//   - AMQP's direct, topic and fanout exchanges, with bindings to queues and to each other, some of them deleted.
//   - A persistent MQTT 3.1.1 session with QoS 1 messages in every state, and kept, replaced and deleted retained
//     messages.
//   - A tenant with limits, a user, a retained message and usage.
//   - A RocketMQ consumer group with acknowledged, waiting and invisible messages.
//   - A streams group with a topology, offsets and a member.
//
// From version 0.4.0 on, they add the formats of level 7:
//
//   - A virtual host with headers, alternate and delayed-message exchanges, priority, limited and quorum queues, and a
//     held message.
//   - A dead-letter queue with a running move task, and an MNS subscription.
//   - Committed, rolled back and open half messages, and a remoting group with an offset, a lock and a waiting retry.
//   - An ACL with an MQTT wildcard and a variable.
//
// Those of version 0.5.0 add the formats of level 8:
//
//   - A RocketMQ group with a name above 100 characters, and a remoting group with settings and a reset.
//   - Delayed MQTT 5 wills with their authors. The test deletes one author, whose will must then be discarded.
//   - AMQP policies and operator policies, and a message with the TTL of a deleted policy.
//   - A prefixed ACL with a hyphen, and a stored request budget.
//
// In those of version 0.7.0, the queues' state has version 4, which stores the clock that has set its deadlines.
//
// Clients must go on where they stopped: old receipts work, and leases and delays end on time.
//
// The writer chose the expected values, except for receipts and member epochs, which the release issued. Those and the
// client's usage counts are in expected.json. The wall clock starts at the time of writing, as with the Kafka fixtures.

// The names of a protocol fixture's listeners. Only tenantListener, which serves MQTT, requires a login.
const (
	sqsListener      = "sqs:1"
	amqpListener     = "amqp:1"
	mqttListener     = "mqtt:1"
	tenantListener   = "tenant:1"
	rocketMQListener = "rocketmq:1"

	managementListener = "management:1"
	mnsListener        = "mns:1"
	remotingListener   = "remoting:1"
)

// protocolRounds prefix the names of what a fixture holds twice. A restart uploaded the early round; a crashed fixture
// has the late one only in its WAL and metadata log.
var protocolRounds = []string{"early", "late"}

// protocolFixture is what a released standalone server stored for queues, MQTT, RocketMQ, tenants and streams groups.
// A diskless one has only the bucket.
type protocolFixture struct {
	release
	diskless, crashed bool
}

// protocolState has what the release gave to its clients, and what they counted. The other expected values are
// constants that the writer shares with the checks. Each archive has it as featureStateFile, so its names are frozen.
type protocolState struct {
	Written time.Time
	Rounds  map[string]*protocolRound
}

type protocolRound struct {
	SQSReceipt, RocketMQReceipt string
	Usage                       tenantUsage
	Streams                     fixtureGroup
	HalfMessages                map[string]string // transaction ids by body, from level 7
}

func protocolFixtures() (all []protocolFixture) {
	for _, r := range releases {
		if r.level < metadata.LevelRecovery {
			continue
		}
		if !r.addsFormats() {
			all = append(all, protocolFixture{release: r, diskless: true, crashed: true})
			continue
		}
		for _, diskless := range []bool{false, true} {
			all = append(all, protocolFixture{r, diskless, false}, protocolFixture{r, diskless, true})
		}
	}
	return all
}

func (f protocolFixture) name() string {
	shape, end := "volume", "clean"
	if f.diskless {
		shape = "diskless"
	}
	if f.crashed {
		end = "crashed"
	}
	return f.commit + "/" + shape + "-" + end
}

func (f protocolFixture) archive() string {
	return filepath.Join("testdata", "protocols", f.name()+".tar.gz")
}

func (f protocolFixture) fsckArgs(t *testing.T, dir string) []string {
	if f.diskless {
		return append(fsckArgs(t, dir, 1), "--diskless")
	}
	return fsckArgs(t, dir, 1)
}

func (f protocolFixture) requireCleanFsck(t *testing.T, dir string) {
	out, err := runWeir(f.fsckArgs(t, dir)...)
	require.NoError(t, err, out)
}

// protocolClient reaches every listener of a server.
type protocolClient struct {
	eventsClient
	listeners *sync.Map // addresses by name
}

func (c protocolClient) address(listener string) string {
	address, ok := c.listeners.Load(listener)
	require.True(c.t, ok, "nothing listens as %s", listener)
	return address.(string)
}

func (f protocolFixture) config() node.Config {
	cfg := node.Default(memoryMin)
	cfg.Listen, cfg.ObjectWAL, cfg.Diskless = "127.0.0.1:0", f.diskless, f.diskless
	cfg.WALCapacity, cfg.MetaBytes = fixtureRingBytes, fixtureRingBytes
	cfg.Authorization = broker.Authorization{Enabled: true, SuperUsers: fixtureSuperUser}
	login := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
	cfg.Listeners = broker.Listeners{
		HTTP:     nethttp.Framing{},
		GRPC:     h2grpc.Transport{},
		SQS:      []broker.Listener{{Listen: sqsListener}},
		AMQP:     []broker.Listener{{Listen: amqpListener}},
		MQTT:     []broker.Listener{{Listen: mqttListener}, {Name: "MQTT-2", Listen: tenantListener, Security: login}},
		RocketMQ: []broker.Listener{{Listen: rocketMQListener}},

		AMQPManagement: []broker.Listener{{Listen: managementListener}},
		MNS:            []broker.Listener{{Listen: mnsListener}},
		Remoting:       []broker.Listener{{Listen: remotingListener}},
	}
	return cfg
}

// serve runs the fixture's server during check, with a wall clock that starts at now.
func (f protocolFixture) serve(t *testing.T, dir string, now time.Time, check func(protocolClient)) {
	h, err := oshost.New(oshost.Config{
		Data: nodeDir(dir, 1), Volumes: filepath.Join(dir, "volumes"), Log: slog.NewTextHandler(t.Output(), nil),
	})
	require.NoError(t, err)
	defer h.Wait()
	defer h.Close(nil)
	bucket, err := fixtureHost(t, dir, "").Disk().Volume(nil, "store")
	require.NoError(t, err)
	cfg := f.config()
	cfg.Store, err = filestore.New(h, bucket, "objects", "fixture")
	require.NoError(t, err)
	aliased := aliasedHost{h, new(sync.Map), time.Until(now)}
	n, err := node.Start(h.Root(), aliased, cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Stop(h.Root())) }()
	c := protocolClient{newEventsClient(t, []string{n.Advertised()}), aliased.actual}
	defer c.Close()
	c.shift = aliased.shift
	check(c)
}

func TestReleasedProtocolStateOpensWhole(t *testing.T) {
	for _, f := range protocolFixtures() {
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			dir := unpackArchive(t, f.archive())
			data, err := os.ReadFile(filepath.Join(dir, featureStateFile))
			require.NoError(t, err)
			var want protocolState
			require.NoError(t, json.Unmarshal(data, &want))
			f.requireCleanFsck(t, dir)
			f.serve(t, dir, want.Written, func(c protocolClient) {
				for _, round := range protocolRounds {
					c.requireFIFOQueue(round) // first, because deduplication ids last only five minutes
				}
				for _, round := range protocolRounds {
					c.requireQueue(round, want.Rounds[round].SQSReceipt)
					c.requireExchanges(round)
					c.requireMQTTSession(round)
					c.requireRetained(round)
					c.requireTenant(round, want.Rounds[round].Usage, want.Written)
					c.requireRocketMQGroup(round, want.Rounds[round].RocketMQReceipt)
					c.requireStreamsGroup(want.Rounds[round].Streams)
					if f.hasDelivery() {
						c.requireDelivery(round, want.Rounds[round])
					}
					if f.hasSafeguards() {
						c.requireSafeguards(round)
					}
				}
			})
			f.serve(t, dir, want.Written.Add(2*shortLease), func(c protocolClient) {
				if f.hasBudget() {
					require.Regexp(c.t, `weir\.wal\.budget\s+77\b`, string(c.weir("config", "describe")))
				}
				for _, round := range protocolRounds {
					c.requireQueueAfterShortLease(round)
					c.requireRocketMQGroupAfterShortLease(round)
					if f.hasDelivery() {
						c.requireDeliveryAfterShortLease(round)
					}
					if f.hasSafeguards() {
						c.requireSafeguardsAfterShortLease(round)
					}
				}
			})
			f.requireCleanFsck(t, dir)
		})
	}
}
