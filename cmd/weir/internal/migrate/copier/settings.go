package copier

import (
	"context"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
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
	accepted = map[string]string{}
	for _, name := range sortedKeys(settings) {
		a := kafkaio.Assignment{Name: name, Value: settings[name]}
		if _, known := f.accepted[a]; !known {
			answer, err := f.weir.Accepts(ctx, topic, a)
			if err != nil {
				return nil, nil, err
			}
			f.accepted[a] = answer
		}
		if f.accepted[a] {
			accepted[name] = a.Value
		} else {
			leftOut = append(leftOut, name+"="+a.Value)
		}
	}
	return accepted, leftOut, nil
}
