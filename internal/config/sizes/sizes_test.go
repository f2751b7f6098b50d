package sizes_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/config/sizes"
	"github.com/weirmq/weir/internal/units"
)

func read(t *testing.T, path string) string {
	text, err := os.ReadFile("../../../" + path)
	require.NoError(t, err)
	return string(text)
}

type pod struct {
	Memory        string            `yaml:"memory"`
	InstanceTypes []string          `yaml:"instanceTypes"`
	Settings      map[string]string `yaml:"settings"`
}

type values struct {
	WALBudget   string `yaml:"walBudget"`
	Controller  pod    `yaml:"controller"`
	Broker      pod    `yaml:"broker"`
	Autoscaling struct {
		Spot pod `yaml:"spot"`
	} `yaml:"autoscaling"`
}

func TestTheChartHasTheSizesOfTheTable(t *testing.T) {
	files, err := os.ReadDir("../../../deploy/helm/sizes")
	require.NoError(t, err)
	require.Len(t, files, len(sizes.All()))
	for _, size := range sizes.All() {
		text := read(t, "deploy/helm/sizes/"+size.Name+".yaml")
		var v values
		require.NoError(t, yaml.Unmarshal([]byte(text), &v))
		require.Equal(t, size.BudgetFlag(), v.WALBudget)
		require.Equal(t, size.SpotTypes, v.Autoscaling.Spot.InstanceTypes)
		require.Equal(t, int64(size.GatherBelowMiB)<<20, bytes(t, v.Controller.Settings["gather-leaders-below"]))
		if size.CapacityMiB > 0 {
			require.Equal(t, int64(size.CapacityMiB)<<20, bytes(t, v.Controller.Settings["capacity"]))
		}
		prices, err := costfile.USDPrices().OnNamed(size.Machine)
		require.NoError(t, err)
		for _, p := range []pod{v.Controller, v.Broker} {
			require.Equal(t, fmt.Sprint(size.MemoryMiB, "Mi"), p.Memory)
			require.Equal(t, []string{size.Machine}, p.InstanceTypes)
			require.LessOrEqual(t, float64(bytes(t, p.Settings["capacity"])), prices.Network)
		}
		require.Contains(t, text, fmt.Sprintf("linger.ms=%d batch.size=%d max.request.size=%d buffer.memory=%d\n",
			clustersettings.ProducerLinger(float64(size.Budget)).Milliseconds(),
			sizes.BatchBytes, sizes.RequestBytes, sizes.BufferBytes))
	}
}

func bytes(t *testing.T, text string) int64 {
	n, err := units.Size(text)
	require.NoError(t, err)
	return n
}

func TestTheManualHasTheSizesOfTheTable(t *testing.T) {
	page := read(t, "docs/operate/sizing.md")
	for _, s := range sizes.All() {
		require.Contains(t, page, fmt.Sprintf("| `%s` | %s | %d MiB | %s | %g MB/s | %g USD | %g s / %g s |",
			s.Name, s.Machine, s.MemoryMiB, s.BudgetFlag(), s.Load, s.USDPerDay, s.Median.Seconds(), s.P99.Seconds()))
	}
}
