package costfile

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

// CNYPricesYAML is the text of the built-in table in yuan.
//
//go:embed prices-cny.yaml
var CNYPricesYAML string

// USDPricesYAML is the text of the built-in table in US dollars.
//
//go:embed prices-usd.yaml
var USDPricesYAML string

const (
	// priceMax and priceMin leave room for currencies with very small and very large units.
	priceMax = 1e9
	priceMin = 1e-12
)

var currencyCode = regexp.MustCompile(`^[A-Z]{3}$`)

// CNYPrices returns the table of the reference day: AWS cn-northwest-1 on 2023-10-31, in CNY.
func CNYPrices() cost.Prices { return mustParsePrices("prices-cny.yaml", CNYPricesYAML) }

// USDPrices returns the default table: AWS us-east-1, in US dollars.
func USDPrices() cost.Prices { return mustParsePrices("prices-usd.yaml", USDPricesYAML) }

func mustParsePrices(file, text string) cost.Prices {
	p, err := ParsePrices(file, []byte(text))
	if err != nil {
		panic(err)
	}
	return p
}

// BuiltInPrices returns the text of the built-in table in a currency, cny or usd, in either case.
func BuiltInPrices(name string) (text string, ok bool) {
	text, ok = map[string]string{"cny": CNYPricesYAML, "usd": USDPricesYAML}[strings.ToLower(name)]
	return text, ok
}

// LoadPrices reads a price table. An empty path means the default one. If no file has the path, it may name a built-in
// table.
func LoadPrices(path string) (cost.Prices, error) {
	if path == "" {
		return USDPrices(), nil
	}
	data, err := yamlfile.ReadFile(path)
	if text, ok := BuiltInPrices(path); ok && errors.Is(err, fs.ErrNotExist) {
		return ParsePrices(path, []byte(text))
	}
	if err != nil {
		return cost.Prices{}, fmt.Errorf("reading the price table: %w", err)
	}
	return ParsePrices(path, data)
}

// OnMachine puts weir on the machine that the flag --machine names, unless that is empty.
func OnMachine(p cost.Prices, machine string) (cost.Prices, error) {
	if machine == "" {
		return p, nil
	}
	p, err := p.OnNamed(machine)
	if err != nil {
		return p, fmt.Errorf("--machine %w", err)
	}
	return p, nil
}

// ParsePrices parses a price table. file names it in errors, and names a table that has no name.
func ParsePrices(file string, data []byte) (cost.Prices, error) {
	d, err := yamlfile.Parse(file, "price table", data)
	if err != nil {
		return cost.Prices{}, err
	}
	p := cost.Prices{
		Name:       d.Label(d.Optional("name")),
		Note:       d.Label(d.Optional("note")),
		Currency:   currency(d, d.Required("currency")),
		MonthHours: 730,
	}
	if p.Name == "" {
		p.Name = file
	}
	if v := d.Optional("hours-per-month"); v.Present() {
		p.MonthHours = d.Number(v, 28*24, 31*24)
	}
	machinesErr := readMachines(d, &p)
	p.Controller = p.OnDemand
	if v := d.Optional("controller-per-hour"); v.Present() {
		p.Controller = price(d, v)
	}
	p.Volume = price(d, d.Required("volume-per-gib-month"))
	p.Storage = price(d, d.Required("storage-per-gib-month"))
	p.Put = price(d, d.Required("put-per-1000"))
	p.Get = price(d, d.Required("get-per-1000"))
	p.Delete = price(d, d.Required("delete-per-1000"))
	p.CrossZone = price(d, d.Required("cross-zone-per-gib"))
	readWALStorePrices(d, &p)
	readZonalPrices(d, &p)
	mskErr := readMSK(d, &p)
	if err := errors.Join(machinesErr, mskErr, d.Err()); err != nil {
		return cost.Prices{}, err
	}
	return p, nil
}

// readWALStorePrices reads the optional prices of a separate WAL store. A missing request price is that of the data
// store, and a missing price per GiB is 0.
func readWALStorePrices(d *yamlfile.Document, p *cost.Prices) {
	w := cost.WALStorePrices{Put: p.Put, Get: p.Get}
	read := func(key string, into *float64) {
		if v := d.Optional("wal-store-" + key); v.Present() {
			*into, w.Given = price(d, v), true
		}
	}
	read("put-per-1000", &w.Put)
	read("get-per-1000", &w.Get)
	read("upload-per-gib", &w.Upload)
	read("retrieval-per-gib", &w.Retrieval)
	if w.Given {
		p.WALStore = w
	}
}

// readZonalPrices reads the optional prices of zonal stores. A missing one is that of a separate WAL store, so call
// readWALStorePrices first.
func readZonalPrices(d *yamlfile.Document, p *cost.Prices) {
	z := p.EffectiveZonal()
	z.Given = false
	read := func(key string, into *float64) {
		if v := d.Optional("zonal-store-" + key); v.Present() {
			*into = price(d, v)
			z.Given = true
		}
	}
	read("put-per-1000", &z.Put)
	read("get-per-1000", &z.Get)
	read("upload-per-gib", &z.Upload)
	read("retrieval-per-gib", &z.Retrieval)
	read("storage-per-gib-month", &z.Storage)
	if z.Given {
		p.Zonal = z
	}
}

func price(d *yamlfile.Document, v yamlfile.Value) float64 {
	x := d.Number(v, 0, priceMax)
	if x > 0 && x < priceMin {
		d.Fail(v, fmt.Sprintf("%s is below %v; write 0 for a free item", v, priceMin))
	}
	return x
}

func currency(d *yamlfile.Document, v yamlfile.Value) string {
	before := d.Errors()
	code := strings.ToUpper(d.Label(v))
	if v.Present() && d.Errors() == before && !currencyCode.MatchString(code) {
		d.Fail(v, fmt.Sprintf("expected a three-letter code such as USD, found %s", v))
	}
	return code
}
