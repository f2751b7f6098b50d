package devrun

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

// moverTimeout bounds what the mover asks of a cluster in which brokers may be silent.
const moverTimeout = 3 * time.Second

// mover reassigns partitions as an operator does. Any goroutine may use it.
type mover struct {
	admin  *kadm.Client
	dialed sync.Map // the local addresses of its open connections
	// refusal is why the new cluster has not served it, as with settings for TLS or SASL.
	refusal error
}

func newMover(brokers []string) (*mover, error) {
	m := &mover{}
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.Dialer(m.dial), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	m.admin = kadm.NewClient(client)
	ctx, cancel := context.WithTimeout(context.Background(), localcluster.ReadyMax)
	defer cancel()
	m.refusal = client.Ping(ctx)
	return m, nil
}

func (m *mover) isAdmitted() bool { return m.refusal == nil }

func (m *mover) close() { m.admin.Close() }

func (m *mover) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: moverTimeout}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	m.dialed.Store(conn.LocalAddr().String(), true)
	return moverConn{conn, m}, nil
}

func (m *mover) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return m.dial(ctx, "tcp", addr)
}

// moverConn forgets its address when it closes, because the command may get that port next.
type moverConn struct {
	net.Conn
	mover *mover
}

// Close implements net.Conn.
func (c moverConn) Close() error {
	defer c.mover.dialed.Delete(c.LocalAddr().String())
	return c.Conn.Close()
}

// hasDialed reports whether a connection is the mover's. It passes the same proxies as the command's, but its requests
// must not set off faults.
func (m *mover) hasDialed(from net.Addr) bool {
	_, isOwn := m.dialed.Load(from.String())
	return isOwn
}

func (m *mover) partitions(ctx context.Context) (partitions []kadm.PartitionDetail, brokers []int32, _ error) {
	metadata, err := m.admin.Metadata(ctx)
	for _, topic := range metadata.Topics.Sorted() {
		partitions = append(partitions, topic.Partitions.Sorted()...)
	}
	return partitions, metadata.Brokers.NodeIDs(), err
}

func (m *mover) hasAllLeaders(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, moverTimeout)
	defer cancel()
	partitions, _, err := m.partitions(ctx)
	return err == nil && !slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return p.Leader < 0 })
}

// move reassigns a partition, if possible one of the given broker's, and says which.
func (m *mover) move(ctx context.Context, from int32, rng *rand.Rand) (text string, hasMoved bool) {
	ctx, cancel := context.WithTimeout(ctx, moverTimeout)
	defer cancel()
	candidates, brokers, err := m.partitions(ctx)
	candidates = slices.DeleteFunc(candidates, func(p kadm.PartitionDetail) bool {
		return p.Leader < 0 || strings.HasPrefix(p.Topic, "__") // an application uses few partitions of an internal topic
	})
	isElsewhere := func(p kadm.PartitionDetail) bool { return p.Leader != from }
	if own := slices.DeleteFunc(slices.Clone(candidates), isElsewhere); len(own) > 0 {
		candidates = own
	}
	if err != nil || len(candidates) == 0 {
		return "", false
	}
	p := candidates[rng.IntN(len(candidates))]
	brokers = slices.DeleteFunc(brokers, func(id int32) bool { return id == p.Leader })
	if len(brokers) == 0 {
		return "", false
	}
	to := brokers[rng.IntN(len(brokers))]
	var request kadm.AlterPartitionAssignmentsReq
	request.Assign(p.Topic, p.Partition, []int32{to})
	results, err := m.admin.AlterPartitionAssignments(ctx, request)
	text = fmt.Sprintf("partition %s/%d moves from broker %d to broker %d", p.Topic, p.Partition, p.Leader, to)
	return text, err == nil && results.Error() == nil
}
