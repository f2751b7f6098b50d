package costfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
)

const (
	pricesWithoutMachine = `currency: USD
volume-per-gib-month: 0.08
storage-per-gib-month: 0.023
put-per-1000: 0.005
get-per-1000: 0.0004
delete-per-1000: 0
cross-zone-per-gib: 0.02
`
	twoMachines = pricesWithoutMachine + `machines:
  - {name: small, network-mib-per-second: 100, on-demand-per-hour: 2, spot-per-hour: 1}
  - {name: large, cores: 8, network-mib-per-second: 400, on-demand-per-hour: 6, spot-per-hour: 3}
`
)

func TestATableIsOnItsFirstMachine(t *testing.T) {
	p, err := ParsePrices("p.yaml", []byte(twoMachines))
	require.NoError(t, err)
	require.Equal(t, []cost.Machine{
		{Name: "small", Network: 100 << 20, OnDemand: 2, Spot: 1},
		{Name: "large", Cores: 8, Network: 400 << 20, OnDemand: 6, Spot: 3},
	}, p.Machines)
	require.Equal(t, []float64{100 << 20, 2, 1, 2}, []float64{p.Network, p.OnDemand, p.Spot, p.Controller})

	p, err = p.OnNamed("LARGE")
	require.NoError(t, err)
	require.Equal(t, []float64{400 << 20, 6, 3}, []float64{p.Network, p.OnDemand, p.Spot})
	_, err = p.OnNamed("huge")
	require.ErrorContains(t, err, "choose one of small, large")
}

func TestBadMachinesNameLineAndKey(t *testing.T) {
	edit := func(from, to string) string { return strings.Replace(twoMachines, from, to, 1) }
	for want, text := range map[string]string{
		"p.yaml:8: machines: expected a list of 1 to 100":    pricesWithoutMachine + "machines: []",
		`expected a list of 1 to 100 machines, found "big"`:  pricesWithoutMachine + "machines: big",
		"p.yaml:8: machines: expected a mapping":             pricesWithoutMachine + "machines: [big]",
		"p.yaml:11: spot-per-hour: the table also has":       twoMachines + "spot-per-hour: 1",
		"p.yaml:10: machines: this machine has no name":      edit("name: large, ", ""),
		"p.yaml:9: machines: this machine has no spot-per-h": edit(", spot-per-hour: 1", ""),
		"p.yaml:10: name: expected a name":                   edit("large", `" "`),
		`p.yaml:10: name: "Small" is listed twice`:           edit("large", "Small"),
		"p.yaml:10: cores: expected a whole number":          edit("cores: 8", "cores: 0"),
		`p.yaml:10: unknown key "cpus"`:                      edit("cores", "cpus"),
		"p.yaml:10: spot-per-hour: 7 is above":               edit("spot-per-hour: 3", "spot-per-hour: 7"),
	} {
		_, err := ParsePrices("p.yaml", []byte(text))
		require.ErrorContains(t, err, want)
	}
}
