package costfile

import (
	_ "embed"
	"fmt"
	"math/big"

	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

// ExampleTariffYAML is an example of the price file of weir bill.
//
//go:embed tariff.yaml
var ExampleTariffYAML string

// LoadTariff reads the price file of weir bill.
func LoadTariff(path string) (*usage.Tariff, error) {
	data, err := yamlfile.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the price file: %w", err)
	}
	return ParseTariff(path, data)
}

// ParseTariff parses the price file of weir bill. file names it in errors, and names prices that have no name.
func ParseTariff(file string, data []byte) (*usage.Tariff, error) {
	d, err := yamlfile.Parse(file, "price file", data)
	if err != nil {
		return nil, err
	}
	if d.Has("on-demand-per-hour") {
		return nil, fmt.Errorf("%s: this is a price table of weir cost; weir bill prices prints an example of the "+
			"prices that tenants pay", file)
	}
	exactPrice := func(key string) *big.Rat {
		v := d.Required(key)
		return v.Exact(price(d, v))
	}
	t := &usage.Tariff{
		Name: d.Label(d.Optional("name")), Currency: currency(d, d.Required("currency")),
		Decimals: 2, MonthHours: big.NewRat(730, 1),

		RequestsPerMillion: exactPrice("requests-per-million"),
		InPerGiB:           exactPrice("in-per-gib"),
		OutPerGiB:          exactPrice("out-per-gib"),
		StoragePerGiBMonth: exactPrice("storage-per-gib-month"),
		ConnectionPerHour:  exactPrice("connection-per-hour"),
	}
	if t.Name == "" {
		t.Name = file
	}
	if v := d.Optional("hours-per-month"); v.Present() {
		t.MonthHours = v.Exact(d.Number(v, 28*24, 31*24))
	}
	if v := d.Optional("decimals"); v.Present() {
		t.Decimals = d.Integer(v, 0, 12)
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	return t, nil
}
