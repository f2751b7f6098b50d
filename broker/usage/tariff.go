package usage

import "math/big"

// Tariff is what an operator charges tenants. Its prices are exact.
type Tariff struct {
	Name, Currency string
	Decimals       int // to which an amount is rounded
	MonthHours     *big.Rat

	RequestsPerMillion, InPerGiB, OutPerGiB, ConnectionPerHour, StoragePerGiBMonth *big.Rat
}

// Amount returns the price of some usage. It adds the exact prices of all items and rounds the sum, a half upwards.
func (t *Tariff) Amount(used Total) *big.Rat {
	const gib = 1 << 30
	sum := new(big.Rat)
	charge := func(quantity *big.Int, unit int64, price *big.Rat) {
		item := new(big.Rat).SetFrac(quantity, big.NewInt(unit))
		sum.Add(sum, item.Mul(item, price))
	}
	charge(new(big.Int).SetUint64(used.Requests), 1_000_000, t.RequestsPerMillion)
	charge(new(big.Int).SetUint64(used.BytesIn), gib, t.InPerGiB)
	charge(new(big.Int).SetUint64(used.BytesOut), gib, t.OutPerGiB)
	charge(new(big.Int).SetUint64(used.ConnectionMs), 3_600_000, t.ConnectionPerHour)
	charge(used.Stored(), gib*3600, new(big.Rat).Quo(t.StoragePerGiBMonth, t.MonthHours))
	rounded, _ := sum.SetString(sum.FloatString(t.Decimals)) // it parses what it prints
	return rounded
}
