package main

import (
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/internal/units"
)

// acceptUnits makes the duration and boolean flags of f accept what package units does, such as 7d and no.
func acceptUnits(f *pflag.FlagSet) {
	f.VisitAll(func(fl *pflag.Flag) {
		switch fl.Value.(type) {
		case durationFlag, boolFlag, *retentionAge:
			return
		}
		switch fl.Value.Type() {
		case "duration":
			fl.Value = durationFlag{fl.Value}
			fl.DefValue = zeroWithoutUnit(fl.DefValue)
		case "bool":
			fl.Value = boolFlag{fl.Value}
		}
	})
}

// acceptUnitsBelow applies acceptUnits to cmd and all its subcommands.
func acceptUnitsBelow(cmd *cobra.Command) {
	acceptUnits(cmd.Flags())
	acceptUnits(cmd.PersistentFlags())
	for _, sub := range cmd.Commands() {
		acceptUnitsBelow(sub)
	}
}

type durationFlag struct{ pflag.Value }

func (f durationFlag) String() string { return zeroWithoutUnit(f.Value.String()) }

// zeroWithoutUnit keeps "(default 0s)" out of --help, which recognizes only "0" as the zero of an unknown type.
func zeroWithoutUnit(duration string) string {
	if duration == "0s" {
		return "0"
	}
	return duration
}

func (f durationFlag) Set(s string) error {
	d, err := units.Duration(s)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

type boolFlag struct{ pflag.Value }

func (f boolFlag) Set(s string) error {
	b, err := units.Bool(s)
	if err != nil {
		return err
	}
	return f.Value.Set(strconv.FormatBool(b))
}

// IsBoolFlag lets the flag stand without a value.
func (boolFlag) IsBoolFlag() bool { return true }
