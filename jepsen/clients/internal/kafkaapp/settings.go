package kafkaapp

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"
)

// producerProperties returns a producer's settings by the names that Java and librdkafka share.
func (c Config) producerProperties() map[string]string {
	properties := c.commonProperties()
	if c.NoAcks {
		properties["acks"] = "0"
	}
	if c.NoIdempotence {
		properties["enable.idempotence"] = "false"
	}
	if c.Transactional {
		properties["transactional.id"] = c.TransactionalID
	}
	maps.Copy(properties, c.Settings)
	return properties
}

func (c Config) consumerProperties() map[string]string {
	properties := c.commonProperties()
	properties["group.id"] = c.Group
	if c.Transactional {
		properties["isolation.level"] = "read_committed"
	}
	if c.ConsumerProtocol {
		properties["group.protocol"] = "consumer"
	}
	maps.Copy(properties, c.Settings)
	return properties
}

func (c Config) commonProperties() map[string]string {
	return map[string]string{"bootstrap.servers": strings.Join(c.Bootstrap, ","), "client.id": c.ClientID}
}

// setFields applies settings such as Net.ReadTimeout=5s to a library's configuration struct.
func setFields[T any](config *T, settings map[string]string) error {
	for path, text := range settings {
		field := reflect.ValueOf(config)
		for name := range strings.SplitSeq(path, ".") {
			for field.Kind() == reflect.Pointer || field.Kind() == reflect.Interface {
				field = field.Elem()
			}
			if field.Kind() != reflect.Struct || !field.FieldByName(name).CanSet() {
				return fmt.Errorf("%T has no field %s", config, path)
			}
			field = field.FieldByName(name)
		}
		if err := setField(field, text); err != nil {
			return fmt.Errorf("the setting %s=%s: %w", path, text, err)
		}
	}
	return nil
}

func setField(field reflect.Value, text string) error {
	if field.Type() != reflect.TypeFor[time.Duration]() {
		return json.Unmarshal([]byte(text), field.Addr().Interface())
	}
	duration, err := time.ParseDuration(text)
	field.SetInt(int64(duration))
	return err
}
