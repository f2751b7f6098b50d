package costfile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/usage"
)

// editedTariff parses the example with pairs of old and new text replaced.
func editedTariff(edits ...string) (*usage.Tariff, error) {
	return ParseTariff("p.yaml", []byte(strings.NewReplacer(edits...).Replace(ExampleTariffYAML)))
}

func TestAmountsAreExactAndRoundedOnce(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		edits []string
		used  usage.Counts
		want  string
	}{
		{nil, usage.Counts{Requests: 10_000_000}, "4.00"},
		{nil, usage.Counts{BytesIn: 100 * gib, BytesOut: 1000 * gib}, "12.00"},
		{nil, usage.Counts{ConnectionMs: 10_000 * 3_600_000}, "1.00"},
		{nil, usage.Counts{StoredByteSeconds: 100 * gib * 730 * 3600}, "3.00"},
		{[]string{"730", "720"}, usage.Counts{StoredByteSeconds: 100 * gib * 720 * 3600}, "3.00"},
		// Neither item reaches half a cent by itself.
		{nil, usage.Counts{Requests: 10_000, ConnectionMs: 40 * 3_600_000}, "0.01"},
		// The nearest float64 is below 1.005.
		{[]string{"0.40", "1.005"}, usage.Counts{Requests: 1_000_000}, "1.01"},
		{[]string{"0.40", "1.00499999999999999999"}, usage.Counts{Requests: 1_000_000}, "1.00"},
		{[]string{"0.40", "010"}, usage.Counts{Requests: 1_000_000}, "10.00"},
		{[]string{"0.40", "1e-3", "decimals: 2", "decimals: 9"}, usage.Counts{Requests: 1}, "0.000000001"},
		{[]string{"0.40", "1_000_000", "decimals: 2", "decimals: 0"}, usage.Counts{Requests: 1<<60 + 1},
			"1152921504606846977"},
	} {
		tariff, err := editedTariff(c.edits...)
		require.NoError(t, err)
		require.Equal(t, c.want, tariff.Amount(usage.Total{Counts: c.used}).FloatString(tariff.Decimals), c)
	}
}

func TestBadTariffs(t *testing.T) {
	for want, edits := range map[string][]string{
		"p.yaml:5: requests-per-million: expected a number from 0": {"0.40", "-1"},
		"use a decimal point":                      {"0.40", "0,40"},
		`found "1/3"`:                              {"0.40", "1/3"},
		"found no value":                           {"0.40", ""},
		`p.yaml:6: unknown key "in-per-gb"`:        {"in-per-gib", "in-per-gb"},
		"out-per-gib: required key is missing":     {"out-per-gib", "# out-per-gib"},
		"expected a three-letter code":             {"USD", "=1+1"},
		"hours-per-month: expected a number from":  {"730", "0"},
		"decimals: expected a whole number from 0": {"decimals: 2", "decimals: 2.5"},
		"this is a price table of weir cost":       {ExampleTariffYAML, CNYPricesYAML},
	} {
		_, err := editedTariff(edits...)
		require.ErrorContains(t, err, want)
	}
}
