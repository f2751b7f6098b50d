package rules

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/controller/clustersettings"
)

// replication lists the broker settings that change nothing for a client of weir, which has no replicas.
var replication = []string{"default.replication.factor", "min.insync.replicas"}

// coarser has the settings that apply, in this order, where Kafka has no value in milliseconds.
var coarser = []struct {
	of, name string
	unit     time.Duration
}{
	{"log.retention.ms", "log.retention.minutes", time.Minute},
	{"log.retention.ms", "log.retention.hours", time.Hour},
	{"log.roll.ms", "log.roll.hours", time.Hour},
}

// BrokerDifferences describes each broker setting that weir acts on, and that has another value on Kafka.
func BrokerDifferences(kafka, weir Settings) []string {
	var lines []string
	for _, setting := range clustersettings.Table {
		there, here := kafka.effective(setting.Name), weir.effective(setting.Name)
		if there != "" && here != "" && there != here && !slices.Contains(replication, setting.Name) {
			lines = append(lines, fmt.Sprintf("the broker setting %s is %s on Kafka and %s on weir", setting.Name, there, here))
		}
	}
	slices.Sort(lines)
	return lines
}

func (s Settings) effective(name string) string {
	value := s[name].Value
	for _, other := range coarser {
		if value == "" && other.of == name && s[other.name].Value != "" {
			value = strconv.FormatInt(max(-1, s.number(other.name, -1)*other.unit.Milliseconds()), 10)
		}
	}
	return value
}
