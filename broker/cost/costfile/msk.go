package costfile

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

// readMSK reads the optional list of Amazon MSK's brokers. It returns the errors within the items, and records the
// others in d.
func readMSK(d *yamlfile.Document, p *cost.Prices) (err error) {
	list := d.Optional("msk-brokers")
	if !list.Present() {
		return nil
	}
	if list.Len() == 0 || list.Len() > machinesMax {
		d.Fail(list, fmt.Sprintf("expected a list of 1 to %d brokers, found %s", machinesMax, list))
		return nil
	}
	for _, item := range list.Items() {
		entry := d.Mapping(item)
		if entry == nil {
			continue
		}
		required := requiredOf(entry, item)
		p.MSK = append(p.MSK, cost.MSKBroker{
			Name:    entry.Label(required("name")),
			Network: entry.Number(required(networkKey), 1, 1e6) * (1 << 20),
			PerHour: price(entry, required("per-hour")),
			Volume:  price(entry, required("volume-per-gib-month")),
			Tier:    price(entry, entry.Optional("tier-per-gib-month")),
		})
		err = errors.Join(err, entry.Err())
	}
	return err
}
