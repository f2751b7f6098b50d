package server

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/node"
)

// priceSettings is the section of --prices and --machine.
type priceSettings struct {
	optionalSteps

	file, machine string
	table         cost.Prices // loaded by validate
}

func (s *priceSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.file, "prices", "", "price table FILE, or usd or cny, for weir cost, the cost metrics, the console "+
		"and the decision when zone routing pays; see weir cost prices (default: usd)")
	f.StringVar(&s.machine, "machine", "", "NAME of this node's machine in the price table, for weir cost, the cost "+
		"metrics and the console (default: the table's first)")
}

func (s *priceSettings) validate(*serverConfig) (err error) {
	s.table, err = costfile.LoadPrices(s.file)
	if err != nil {
		return fmt.Errorf("--prices: %w", err)
	}
	s.table, err = costfile.OnMachine(s.table, s.machine)
	return err
}

func (s *priceSettings) configure(_ *serverConfig, cfg *node.Config) error {
	cfg.Prices = &s.table
	return nil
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
