package quota

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/host"
)

const start = host.Time(time.Hour)

func entity(t *testing.T, stored string) Entity {
	e, ok := ParseEntity(stored)
	require.True(t, ok, stored)
	return e
}

func FuzzParseEntity(f *testing.F) {
	for _, seed := range []string{"user=a%2Cb,client-id=<default>", "client-id=%3Cdefault%3E", "user=", "ip=1", "=%"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if e, ok := ParseEntity(text); ok {
			require.Equal(t, text, e.String())
		}
		var e Entity
		if e.Set(TypeUser, &text) == nil && e.Set(TypeClientID, nil) == nil {
			require.Equal(t, e, entity(t, e.String()))
		}
	})
}

func TestStoredForm(t *testing.T) {
	require.Equal(t, "user=CN%3Da%2C+b,client-id=<default>", Entity{Name{true, "CN=a, b"}, NameOf(nil)}.String())
	rates := Rates{Produce: 1048576, Request: 12.5}
	require.Equal(t, "1.048576e+06", rates.Settings()[0].Value)
	require.Equal(t, rates, ParseRates(rates.Settings()))
}

func TestInvalidRatesAreRejected(t *testing.T) {
	for key, values := range map[string][]float64{
		"producer_byte_rate":       {0, -1, 1.5, 1e-9, 1e19, math.NaN()},
		"request_percentage":       {0, math.Inf(1), math.NaN()},
		"controller_mutation_rate": {1},
	} {
		for _, value := range values {
			require.Error(t, new(Rates).Set(key, value), "%s=%v", key, value)
		}
	}
}

func TestPrecedenceAndSharing(t *testing.T) {
	levels := []struct{ entity, sharedBy string }{
		{"user=u,client-id=c", "user=u,client-id=c"},
		{"user=u,client-id=<default>", "user=u,client-id=c"},
		{"user=u", "user=u"},
		{"user=<default>,client-id=c", "user=u,client-id=c"},
		{"user=<default>,client-id=<default>", "user=u,client-id=c"},
		{"user=<default>", "user=u"},
		{"client-id=c", "client-id=c"},
		{"client-id=<default>", "client-id=c"},
	}
	table, client := &Table{Rates: map[Entity]Rates{}}, Client{User: "u", ID: "c"}
	for i, level := range levels {
		table.Rates[entity(t, level.entity)] = Rates{Produce: float64(i + 1)}
	}
	for i, level := range levels {
		rate, group := table.resolve(client, Produce)
		require.EqualValues(t, i+1, rate, level.entity)
		require.Equal(t, level.sharedBy, group.String())
		table.Rates[entity(t, level.entity)] = Rates{Fetch: 1} // each kind has its own precedence
	}
	require.Nil(t, new(Ledger).Limits(start, table, client)[Produce])
}

func TestAClientThatWaitsStaysWithinRateAndBurst(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := float64(rapid.IntRange(1000, 1e9).Draw(t, "rate"))
		table := &Table{Rates: map[Entity]Rates{{User: NameOf(nil)}: {Produce: rate}}}
		var ledger Ledger
		now, total := start, 0.0
		for range rapid.IntRange(1, 50).Draw(t, "requests") {
			size := rate * rapid.Float64Range(0, 30).Draw(t, "seconds of quota")
			total += size
			until := ledger.Limits(now, table, Client{User: "u"})[Produce].Charge(now, size)
			require.LessOrEqual(t, until.Sub(now).Seconds(), size/rate+1e-6, "no longer than the request costs")
			now = max(now, until)
			require.LessOrEqual(t, total/rate, (now.Sub(start)+Burst).Seconds()+1e-6)
			now = now.Add(time.Duration(rapid.IntRange(0, 15).Draw(t, "pause")) * time.Second)
		}
	})
}

func TestTheLedgerIsBoundedAndKeepsDebt(t *testing.T) {
	table := &Table{Rates: map[Entity]Rates{{ClientID: NameOf(nil)}: {Produce: 1}}}
	var ledger Ledger
	bucket := func(now host.Time, id string) *Bucket { return ledger.Limits(now, table, Client{ID: id})[Produce] }
	debtor := bucket(start, "debtor")
	require.Equal(t, start.Add(ThrottleMax), debtor.Charge(start, 1e30))
	for i := range bucketsMax + 100 {
		bucket(start, strconv.Itoa(i))
	}
	require.Len(t, ledger.buckets, bucketsMax+1)
	require.Same(t, bucket(start, "late"), bucket(start, "later"))
	require.Same(t, debtor, bucket(start.Add(time.Minute), "debtor"))
	require.Len(t, ledger.buckets, 1)
}

func TestTheLedgerStaysWithinItsMemory(t *testing.T) {
	table := &Table{Rates: map[Entity]Rates{{ClientID: NameOf(nil)}: {Produce: 1}}}
	pool := clientmem.NewPool(0)
	ledger := Ledger{Memory: pool.Share(clientmem.Quotas, 10*bucketBytes)}
	for i := range 100 {
		ledger.Limits(start, table, Client{ID: strconv.Itoa(i)})
	}
	require.Len(t, ledger.buckets, 10+1, "the rest share one")
	ledger.Limits(start.Add(time.Minute), table, Client{})
	require.EqualValues(t, bucketBytes, pool.Used())
}
