package kafkaio

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	// lookupTimeout bounds a request that carries no records, so that an outage is reported soon.
	lookupTimeout = 10 * time.Second
	// transferTimeout bounds one that carries records or waits for the object store.
	transferTimeout = 30 * time.Second
	// wireBytesMax is above the largest batch that weir accepts.
	wireBytesMax = 256 << 20
)

// ClientOptions returns the options that the client of a Reader or a Writer needs.
func ClientOptions() []kgo.Opt {
	// Later versions have only topic ids. An offset whose id the metadata lacks would match no topic, and be left behind.
	const lastOffsetFetchWithNames = 9
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), lastOffsetFetchWithNames)
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.RequestTimeoutOverhead(transferTimeout), kgo.RetryTimeout(lookupTimeout / 2),
		kgo.BrokerMaxReadBytes(wireBytesMax), kgo.BrokerMaxWriteBytes(wireBytesMax),
		kgo.MetadataMinAge(100 * time.Millisecond),
	}
}

// Reader looks at a cluster. It is safe for concurrent use.
type Reader struct {
	name   string
	client *kgo.Client
	admin  *kadm.Client
}

// NewReader returns a reader whose errors call the cluster name.
func NewReader(name string, client *kgo.Client) *Reader {
	return &Reader{name: name, client: client, admin: kadm.NewClient(client)}
}

// failed adds the action and the cluster to an error, unless it is nil.
func (r *Reader) failed(action string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("no response in time")
	}
	return fmt.Errorf("%s on %s: %w", action, r.name, err)
}

// Partition names a partition in either cluster.
type Partition struct {
	Topic string
	Index int32
}

// Route says where a partition's requests go in one cluster.
type Route struct {
	Partition
	TopicID [16]byte // zero before Kafka 2.8
	Leader  int32    // -1 if there is none
	Epoch   int32
}

func (r Route) route() Route { return r }

// Topic is a topic's metadata.
type Topic struct {
	ID       [16]byte
	Internal bool
	Routes   []Route // by partition
	Err      error
}

// Layout is a cluster's metadata.
type Layout struct {
	ClusterID string
	Topics    map[string]Topic
}

// Route returns the route of p, which has no leader if the cluster lacks p.
func (l Layout) Route(p Partition) Route {
	if routes := l.Topics[p.Topic].Routes; int(p.Index) < len(routes) {
		return routes[p.Index]
	}
	return Route{Partition: p, Leader: -1, Epoch: -1}
}

// Layout returns all topics that the user may see. It names none, so no broker can create one in response.
func (r *Reader) Layout(ctx context.Context) (Layout, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.client)
	if err != nil {
		return Layout{}, r.failed("list topics", err)
	}
	if resp.ClusterID == nil {
		return Layout{}, r.failed("list topics", errors.New("the cluster has no id"))
	}
	layout := Layout{ClusterID: *resp.ClusterID, Topics: make(map[string]Topic, len(resp.Topics))}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		topic := Topic{ID: t.TopicID, Internal: t.IsInternal, Routes: make([]Route, len(t.Partitions))}
		topic.Err = r.failed("describe the topic", kerr.ErrorForCode(t.ErrorCode))
		for i := range topic.Routes {
			topic.Routes[i] = Route{Partition: Partition{*t.Topic, int32(i)}, TopicID: t.TopicID, Leader: -1}
		}
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(topic.Routes) {
				topic.Routes[p.Partition].Leader = p.Leader
				topic.Routes[p.Partition].Epoch = p.LeaderEpoch
			}
		}
		layout.Topics[*t.Topic] = topic
	}
	return layout, nil
}

// Result is the outcome for one element of a request.
type Result[T any] struct {
	Value T
	Err   error
}

// Results has an entry for each partition of a request.
type Results[T any] map[Partition]Result[T]

// routed is a partition's part of a request.
type routed interface{ route() Route }

var errOmitted = errors.New("the response omits the partition")

func byLeader[Q routed](queries []Q) map[int32][]Q {
	shares := map[int32][]Q{}
	for _, q := range queries {
		shares[q.route().Leader] = append(shares[q.route().Leader], q)
	}
	return shares
}

// byTopic groups queries by topic, in the order in which the topics first appear.
func byTopic[Q routed](queries []Q) [][]Q {
	var groups [][]Q
	index := map[string]int{}
	for _, q := range queries {
		i, seen := index[q.route().Topic]
		if !seen {
			i = len(groups)
			index[q.route().Topic] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], q)
	}
	return groups
}

// askLeaders calls ask for each leader's share of the queries, all at once. ask fills in the results that it gets.
func askLeaders[Q routed, T any](
	r *Reader, action string, queries []Q, ask func(*kgo.Broker, []Q, Results[T]) error,
) Results[T] {
	all := make(Results[T], len(queries))
	var mu sync.Mutex
	var asking sync.WaitGroup
	for leader, share := range byLeader(queries) {
		asking.Go(func() {
			results := make(Results[T], len(share))
			var err error = kerr.LeaderNotAvailable
			if leader >= 0 {
				err = ask(r.client.Broker(int(leader)), share, results)
			}
			if err == nil {
				err = errOmitted
			}
			mu.Lock()
			defer mu.Unlock()
			for _, q := range share {
				result, answered := results[q.route().Partition]
				if !answered {
					result.Err = err
				}
				result.Err = r.failed(action, result.Err)
				all[q.route().Partition] = result
			}
		})
	}
	asking.Wait()
	return all
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
