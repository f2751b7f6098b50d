package costfile

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirmq/weir/internal/cost"
)

// DefaultPricesYAML is the text of the built-in price table.
//
//go:embed prices.yaml
var DefaultPricesYAML string

const (
	// priceMax and priceMin leave room for currencies with very small and very large units.
	priceMax = 1e9
	priceMin = 1e-12
)

var currencyCode = regexp.MustCompile(`^[A-Z]{3}$`)

// DefaultPrices returns the built-in price table: AWS cn-northwest-1 on 2023-10-31, in CNY.
func DefaultPrices() cost.Prices {
	p, err := ParsePrices("prices.yaml", []byte(DefaultPricesYAML))
	if err != nil {
		panic(err)
	}
	return p
}

// LoadPrices reads a price table, or returns the built-in one if path is empty.
func LoadPrices(path string) (cost.Prices, error) {
	if path == "" {
		return DefaultPrices(), nil
	}
	data, err := readFile(path)
	if err != nil {
		return cost.Prices{}, fmt.Errorf("reading the price table: %w", err)
	}
	return ParsePrices(path, data)
}

// ParsePrices parses a price table. file names it in errors, and names a table that has no name.
func ParsePrices(file string, data []byte) (cost.Prices, error) {
	d, err := parse(file, "price table", data)
	if err != nil {
		return cost.Prices{}, err
	}
	p := cost.Prices{
		Name:       d.text(d.optional("name")),
		Note:       d.text(d.optional("note")),
		Currency:   d.currency(d.required("currency")),
		MonthHours: 730,
	}
	if p.Name == "" {
		p.Name = file
	}
	if v := d.optional("hours-per-month"); v.node != nil {
		p.MonthHours = d.number(v, 28*24, 31*24)
	}
	before := len(d.errors)
	p.OnDemand = d.price(d.required("on-demand-per-hour"))
	spot := d.required("spot-per-hour")
	if p.Spot = d.price(spot); len(d.errors) == before && p.Spot > p.OnDemand {
		d.fail(spot, fmt.Sprintf("%v is above on-demand-per-hour (%v)", p.Spot, p.OnDemand))
	}
	p.Network = d.number(d.required("network-mib-per-second"), 1, 1e6) * (1 << 20)
	p.Volume = d.price(d.required("volume-per-gib-month"))
	p.Storage = d.price(d.required("storage-per-gib-month"))
	p.Put = d.price(d.required("put-per-1000"))
	p.Get = d.price(d.required("get-per-1000"))
	p.Delete = d.price(d.required("delete-per-1000"))
	p.CrossZone = d.price(d.required("cross-zone-per-gib"))
	if err := d.finish(); err != nil {
		return cost.Prices{}, err
	}
	return p, nil
}

func (d *document) price(v value) float64 {
	x := d.number(v, 0, priceMax)
	if x > 0 && x < priceMin {
		d.fail(v, fmt.Sprintf("%s is below %v; write 0 for a free item", v, priceMin))
	}
	return x
}

func (d *document) currency(v value) string {
	if v.node == nil {
		return ""
	}
	code := strings.ToUpper(strings.TrimSpace(v.node.Value))
	if !currencyCode.MatchString(code) {
		d.fail(v, fmt.Sprintf("expected a three-letter code such as USD, found %s", v))
	}
	return code
}
