package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// RedialPause is how long a client waits after a failed connection.
const RedialPause = redialPause

// KafkaClient is a client of a Feature during one operation, with its Kafka connection.
type KafkaClient struct {
	ID    int32
	Host  host.Host
	Scope *host.Scope
	a     *actor
}

func newKafkaClient(a *actor, sc *host.Scope) *KafkaClient {
	return &KafkaClient{ID: a.id, Host: a.h, Scope: sc, a: a}
}

// Patience returns how long the operation waits for a response.
func (k *KafkaClient) Patience() host.Time { return k.a.wire.timeout }

// NextValue returns a value that no other record of the run has.
func (k *KafkaClient) NextValue() check.Value { return k.a.nextValue() }

// ValuesUsed returns how many values the client has taken.
func (k *KafkaClient) ValuesUsed() int32 { return int32(k.a.seq) }

// Send sends a request once, to the broker that its type and content select.
func (k *KafkaClient) Send(req kmsg.Request) (kmsg.Response, error) { return k.a.wire.do(k.Scope, req) }

// SendToLeader sends a request once, to the leader of a partition.
func (k *KafkaClient) SendToLeader(p check.Partition, req kmsg.Request) (kmsg.Response, error) {
	return k.Send(&routedRequest{req, destination{partition: p}, nil})
}

// Call sends a request with retries. It returns nil unless the response has no error. An error code that is neither
// retriable nor allowed fails the run.
func (k *KafkaClient) Call(req kmsg.Request, retries int, allowed ...int16) kmsg.Response {
	x := k.a.call(k.Scope, req, retries)
	if !k.a.succeeded(x, append(allowed, fatalCodes...)...) {
		return nil
	}
	return x.resp
}

// ShareHeartbeat sends a heartbeat to the coordinator of a share group, and reports whether it succeeded.
func (k *KafkaClient) ShareHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) bool {
	code := func(resp *kmsg.ShareGroupHeartbeatResponse) int16 { return resp.ErrorCode }
	_, x := callAt(k.a, k.Scope, destination{group: req.GroupID}, req, code, 1)
	return k.a.succeeded(x)
}

// SetGroupConfig tries once to change a setting of a group, and reports whether it succeeded.
func (k *KafkaClient) SetGroupConfig(group, name, value string) bool {
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	code := func(resp *kmsg.IncrementalAlterConfigsResponse) int16 { return resp.Resources[0].ErrorCode }
	_, x := callAt(k.a, k.Scope, destination{}, req, code, 0)
	return x.code == 0
}

// EnsureTopic tries once to create a topic, and reports whether it exists.
func (k *KafkaClient) EnsureTopic(name string, partitions int32, configs ...kmsg.CreateTopicsRequestTopicConfig) bool {
	return k.a.ensureTopic(k.Scope, name, partitions, configs...)
}

// Produce sends one record once. values are those whose tokens it contains. It returns the offset, or -1 if the outcome
// is unknown.
func (k *KafkaClient) Produce(p check.Partition, record batch.Record, values ...check.Value) int64 {
	return k.a.produceOnce(k.Scope, p, values, []batch.Record{record})
}

// Fetch sends one fetch that does not wait.
func (k *KafkaClient) Fetch(p check.Partition, from int64, maxBytes int32) (*kmsg.FetchResponseTopicPartition, error) {
	return k.a.sendFetch(k.Scope, p.Topic, p.Index, from, maxBytes, 0)
}

// ReadAll shows visit each committed record of a partition. It reports false if a fetch fails or returns nothing.
func (k *KafkaClient) ReadAll(p check.Partition, visit func(batch.Batch, *kmsg.Record)) bool {
	k.a.wire.leaderRetries = 1
	for at := int64(0); ; {
		read, ok := k.a.fetchAtReadCommitted(k.Scope, p, at, readBackBytes, 0, visit)
		if !ok || read.To == at && at < read.HighWatermark {
			return false
		}
		if read.To >= read.HighWatermark {
			return true
		}
		at = read.To
	}
}

// BrokersIn returns the machines of the brokers that a response lists, without the entries that only route clients.
func (k *KafkaClient) BrokersIn(resp *kmsg.MetadataResponse) (machines []string) {
	for _, b := range resp.Brokers {
		if b.NodeID < fallbackIDBase {
			machines = append(machines, k.a.wire.zone.machineAt(hostPort(b.Host, b.Port)))
		}
	}
	return machines
}
