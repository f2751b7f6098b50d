// Package topicconfig defines the topic settings of Apache Kafka 4.4: their types, defaults and valid values, the
// operations that change them, and what they mean to a weir broker. It performs no I/O.
//
// One table, Settings, drives validation and DescribeConfigs. Stored overrides are always valid and in canonical form,
// because Overrides.Apply is the only way to make them.
package topicconfig
