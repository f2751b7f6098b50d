package importer

import (
	"context"
	"maps"

	"github.com/weirmq/weir/internal/importer/kafkaio"
)

// settingFilter knows which topic settings weir accepts. It asks the cluster, whose release may differ from the
// copier's, once for each value.
type settingFilter struct {
	weir     kafkaio.Writer
	accepted map[kafkaio.Assignment]bool
}

func newSettingFilter(weir kafkaio.Writer) *settingFilter {
	return &settingFilter{weir: weir, accepted: map[kafkaio.Assignment]bool{}}
}

// split returns the settings that weir accepts, and the others as name=value.
func (f *settingFilter) split(
	ctx context.Context, topic string, settings map[string]string,
) (accepted map[string]string, leftOut []string, _ error) {
	var unknown []kafkaio.Assignment
	for name, value := range settings {
		a := kafkaio.Assignment{Name: name, Value: value}
		if _, known := f.accepted[a]; !known {
			unknown = append(unknown, a)
		}
	}
	answers, err := f.weir.Accepts(ctx, topic, unknown)
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(f.accepted, answers)
	accepted = map[string]string{}
	for _, name := range sortedKeys(settings) {
		if value := settings[name]; f.accepted[kafkaio.Assignment{Name: name, Value: value}] {
			accepted[name] = value
		} else {
			leftOut = append(leftOut, name+"="+value)
		}
	}
	return accepted, leftOut, nil
}
