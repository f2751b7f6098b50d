package clusterinit

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost/costfile"
)

// priceLines returns what a node's file says about prices.
func priceLines(t *testing.T, dir, node string) string {
	lines := regexp.MustCompile(`(?m)^(prices|machine): .*$`).FindAllString(textOf(t, dir, node, ConfigFile), -1)
	return strings.Join(lines, ", ")
}

func TestNodesKnowTheirMachineAndPrices(t *testing.T) {
	own := filepath.Join(t.TempDir(), "ours.yaml")
	require.NoError(t, os.WriteFile(own, []byte(costfile.USDPricesYAML), 0o600))
	const copied = `prices: ${CONFIG_DIR}/prices.yaml, machine: "t4g.small"`
	for _, c := range []struct{ size, prices, machine, want, resized string }{
		{"", "", "", "prices: usd", "prices: usd, machine: m6in.large"},
		{"small", "", "", "prices: usd, machine: t4g.small", "prices: usd, machine: m6in.large"},
		{"small", "USD", "C6IN.large", `prices: usd, machine: "c6in.large"`, `prices: usd, machine: "c6in.large"`},
		{"small", "cny", "", "prices: cny", "prices: cny"},
		{"small", own, "", copied, copied},
	} {
		o := options(t, "a b c", bucket)
		o.Size, o.Prices, o.Machine = c.size, c.prices, c.machine
		_, err := Create(o)
		require.NoError(t, err)
		later := Options{Dir: o.Dir, Hosts: []string{"d"}, ValidFor: o.ValidFor, Now: o.Now, CheckCloud: o.CheckCloud}
		_, err = Add(later)
		require.NoError(t, err)
		require.Equal(t, c.want, priceLines(t, o.Dir, "node-1"))
		require.Equal(t, c.want, priceLines(t, o.Dir, "node-4"))
		if c.prices == own {
			require.Equal(t, costfile.USDPricesYAML, textOf(t, o.Dir, "node-4", pricesFile))
		}
		require.NoError(t, os.WriteFile(filepath.Join(o.Dir, "node-2", ConfigFile), []byte("prices: cny\n"), 0o600))
		later.Size = "large"
		_, err = Resize(later)
		require.NoError(t, err)
		require.Equal(t, c.resized, priceLines(t, o.Dir, "node-1"))
		require.Equal(t, "prices: cny", priceLines(t, o.Dir, "node-2"), "that table has no such machine")
	}
}

func TestBadPricesWriteNothing(t *testing.T) {
	for _, c := range []struct{ prices, machine, want string }{
		{"", "t4g.smal", "choose one of"},
		{"cny", "t4g.small", "no list of machines"},
		{"eur", "", "--prices: "},
	} {
		o := options(t, "a b c", bucket)
		o.Prices, o.Machine = c.prices, c.machine
		_, err := Create(o)
		require.ErrorContains(t, err, c.want)
		require.NoDirExists(t, filepath.Join(o.Dir, CADir))
	}
}
