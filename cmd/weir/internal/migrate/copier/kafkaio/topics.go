package kafkaio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// NamesPerRequest keeps a request for topics or groups, and its response, to about a megabyte.
const NamesPerRequest = 200

// Import sends a request to weir. It repeats it for a few seconds while the cluster is unavailable.
func (w Writer) Import(ctx context.Context, req importwire.Request) ([]importwire.Topic, error) {
	for deadline := time.Now().Add(lookupTimeout); ; {
		var topics []importwire.Topic
		resp, err := req.Kafka().RequestWith(ctx, w.client)
		if err == nil {
			err = kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err == nil {
			topics, err = importwire.ResultOf(resp)
		}
		if !HasCode(err, manage.Unavailable) || time.Now().After(deadline) || !Sleep(ctx, 100*time.Millisecond) {
			return topics, w.failed(string(req.Op)+" imports", err)
		}
	}
}

// HasCode reports whether err is a refusal of Import with that code.
func HasCode(err error, code manage.Code) bool {
	refusal, ok := errors.AsType[*manage.Error](err)
	return ok && refusal.Code == code
}

// Settings returns the effective settings of each topic.
func (r *Reader) Settings(ctx context.Context, topics []string) map[string]Result[rules.Settings] {
	results := make(map[string]Result[rules.Settings], len(topics))
	var outage error
	for chunk := range slices.Chunk(topics, NamesPerRequest) {
		var described kadm.ResourceConfigs
		if outage == nil {
			described, outage = r.admin.DescribeTopicConfigs(ctx, chunk...)
		}
		if errors.Is(outage, kerr.TopicAuthorizationFailed) && len(chunk) > 1 { // the library does not say of which
			outage = nil
			for _, topic := range chunk {
				results[topic] = r.Settings(ctx, []string{topic})[topic]
			}
			continue
		}
		for _, topic := range chunk {
			resource, err := described.On(topic, nil)
			err = r.failed("describe the topic's settings", cmp.Or(outage, err, resource.Err))
			results[topic] = Result[rules.Settings]{settingsOf(resource), err}
		}
	}
	return results
}

// BrokerSettings returns the effective settings of one broker.
func (r *Reader) BrokerSettings(ctx context.Context) (rules.Settings, error) {
	const action = "describe a broker's settings"
	brokers, err := r.admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, r.failed(action, cmp.Or(err, errors.New("no broker is listed")))
	}
	described, err := r.admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) == 0 {
		return nil, r.failed(action, cmp.Or(err, errors.New("the response omits the broker")))
	}
	return settingsOf(described[0]), r.failed(action, described[0].Err)
}

func settingsOf(resource kadm.ResourceConfig) rules.Settings {
	settings := rules.Settings{}
	for _, config := range resource.Configs {
		if config.Value != nil {
			settings[config.Key] = rules.Setting{Value: *config.Value, Chosen: config.Source != kmsg.ConfigSourceDefaultConfig}
		}
	}
	return settings
}

// Assignment is a value for a topic setting.
type Assignment struct{ Name, Value string }

// Accepts tells whether a topic may have a setting, and changes nothing. It validates the creation of the topic or, if
// the topic exists, the change, so it needs no other permissions than those do. After a refusal for another reason it
// returns true, and leaves it to the real request to report what is wrong.
func (w Writer) Accepts(ctx context.Context, topic string, a Assignment) (bool, error) {
	created, err := w.admin.ValidateCreateTopics(ctx, 1, -1, map[string]*string{a.Name: &a.Value}, topic)
	refusal := created[topic].Err
	if errors.Is(refusal, kerr.TopicAlreadyExists) {
		var altered kadm.AlterConfigsResponses
		altered, err = w.admin.ValidateAlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: a.Name, Value: &a.Value}}, topic)
		for _, result := range altered {
			refusal = result.Err
		}
	}
	return !errors.Is(refusal, kerr.InvalidConfig), w.failed("validate settings", err)
}

// Configure changes some settings of a topic.
func (w Writer) Configure(ctx context.Context, topic string, settings map[string]string) error {
	var changes []kadm.AlterConfig
	for name, value := range settings {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value})
	}
	results, err := w.admin.AlterTopicConfigs(ctx, changes, topic)
	for _, result := range results {
		if result.Err != nil {
			err = fmt.Errorf("%w %s", result.Err, result.ErrMessage)
		}
	}
	return w.failed("change the topic's settings", err)
}

func topicsSet(routes []Route) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, route := range routes {
		set.Add(route.Topic, route.Index)
	}
	return set
}

// Sizes returns the bytes of each partition's largest replica, without those in tiered storage.
func (r *Reader) Sizes(ctx context.Context, routes []Route) (map[Partition]int64, error) {
	sizes := map[Partition]int64{}
	brokers, err := r.admin.DescribeAllLogDirs(ctx, topicsSet(routes))
	for _, dirs := range brokers {
		dirs.EachPartition(func(replica kadm.DescribedLogDirPartition) {
			p := Partition{replica.Topic, replica.Partition}
			sizes[p] = max(sizes[p], replica.Size)
		})
	}
	return sizes, r.failed("describe log directories", err)
}

// Transactional returns the topics for which a leader remembers a transactional producer.
func (r *Reader) Transactional(ctx context.Context, routes []Route) (map[string]bool, error) {
	topics := map[string]bool{}
	described, err := r.admin.DescribeProducers(ctx, topicsSet(routes))
	described.EachProducer(func(p kadm.DescribedProducer) {
		if p.CoordinatorEpoch >= 0 || p.CurrentTxnStartOffset >= 0 {
			topics[p.Topic] = true
		}
	})
	return topics, r.failed("describe producers", err)
}
