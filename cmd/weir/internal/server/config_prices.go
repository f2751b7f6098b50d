package server

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// priceSettings is the section of the --prices flag.
type priceSettings struct {
	optionalSteps

	file  string
	table cost.Prices // loaded by validate
}

func (s *priceSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.file, "prices", "", "price table FILE, or cny or usd, for the cost metrics, the console and the "+
		"decision when zone routing pays; see weir cost prices (default: cny for costs, and usd for that decision)")
}

func (s *priceSettings) validate(*serverConfig) (err error) {
	s.table, err = costfile.LoadPrices(s.file)
	if err != nil {
		return fmt.Errorf("--prices: %w", err)
	}
	return nil
}

// forRouting returns the prices by which zone routing decides. Without --prices they are those in US dollars. Of the
// built-in tables that one has the dearest requests for its traffic, so that routing costs nobody more than it saves.
func (s *priceSettings) forRouting() cost.Prices {
	if s.file == "" {
		return costfile.USDPrices()
	}
	return s.table
}

// hasFreeWALRequests reports whether the table says that the PUTs of an object WAL cost nothing.
func (s *priceSettings) hasFreeWALRequests(separateStore bool) bool {
	return s.perThousandWALPuts(separateStore) == 0
}

func (s *priceSettings) perThousandWALPuts(separateStore bool) float64 {
	if separateStore && s.table.WALStore.Given {
		return s.table.WALStore.Put
	}
	return s.table.Put
}

// forAdvice returns the price that the advice for held-back clients quotes. Without --prices it is the broker's own.
func (s *priceSettings) forAdvice(separateStore bool) broker.PutPrice {
	if s.file == "" {
		return broker.PutPrice{}
	}
	puts := s.table.MonthHours * time.Hour.Seconds()
	return broker.PutPrice{
		PerMonth: puts / 1000 * s.perThousandWALPuts(separateStore), Currency: s.table.Currency, Source: "its --prices table",
	}
}
