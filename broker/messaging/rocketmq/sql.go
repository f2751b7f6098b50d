package rocketmq

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/broker/messaging/sqlfilter"
)

// sqlFilter is the bus.Filter.Kind of expressions such as "price > 10".
const sqlFilter = "rocketmq.sql"

func sqlFilterOf(expression string) (bus.Filter, error) {
	if _, err := sqlfilter.Compile(expression); err != nil {
		return bus.Filter{}, refuse(pb.Code_ILLEGAL_FILTER_EXPRESSION, "invalid SQL filter %.100q: %s", expression, err)
	}
	return bus.Filter{Kind: sqlFilter, Expression: expression}, nil
}

func compileSQL(expression string) (bus.Matcher, error) {
	filter, err := sqlfilter.Compile(expression)
	if err != nil {
		return nil, err
	}
	return bus.MatchFunc(func(r *batch.Record) bool { return filter.Matches(filterProperties(r)) }), nil
}

// filterProperties returns the properties that a consumer would see, and the system's under RocketMQ's names.
func filterProperties(r *batch.Record) sqlfilter.Properties {
	system := &pb.SystemProperties{}
	m := &pb.Message{SystemProperties: system}
	for _, h := range r.Headers {
		readHeader(m, h)
	}
	users := make(map[string]string, len(m.UserProperties))
	for _, p := range m.UserProperties {
		users[p.Key] = p.Value
	}
	own := map[string]string{
		"TAGS": system.Tag, "KEYS": strings.Join(system.Keys, " "), "UNIQ_KEY": system.MessageId,
		"__SHARDINGKEY": string(r.Key),
	}
	return func(name string) (string, bool) {
		value, found := users[name]
		return cmp.Or(own[name], value), found || own[name] != ""
	}
}
