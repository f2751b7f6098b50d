package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/internal/units"
	"github.com/weirmq/weir/objectstore/storefile"
)

// unitReader is a flag value that reads units itself, so that AcceptUnits leaves it alone.
type unitReader interface{ ReadsUnits() }

// AcceptUnits makes the duration and boolean flags of f accept what package units does, such as 7d and no, and
// its path flags accept ~.
func AcceptUnits(f *pflag.FlagSet) {
	f.VisitAll(func(fl *pflag.Flag) {
		switch fl.Value.(type) {
		case durationFlag, boolFlag, PathFlag, *RetentionAge, unitReader:
			return
		}
		switch fl.Value.Type() {
		case "duration":
			fl.Value = durationFlag{fl.Value}
			fl.DefValue = zeroWithoutUnit(fl.DefValue)
		case "bool":
			fl.Value = boolFlag{fl.Value}
		case "string":
			if pathUsage.MatchString(fl.Usage) || slices.Contains(directoryFlags, fl.Name) {
				fl.Value = PathFlag{
					Value: fl.Value, Secret: secretFlag.MatchString("-" + fl.Name),
					Store: strings.HasSuffix(fl.Name, "objstore-config"),
				}
			}
		}
	})
}

// acceptUnitsBelow applies AcceptUnits to cmd and all its subcommands.
func acceptUnitsBelow(cmd *cobra.Command) {
	AcceptUnits(cmd.Flags())
	AcceptUnits(cmd.PersistentFlags())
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

// A flag takes a path if its help says so in capitals, or if it is one of directoryFlags.
var (
	pathUsage      = regexp.MustCompile(`\b(FILE|DIR|DIRECTORY|PROGRAM)\b`)
	directoryFlags = []string{"data", "volumes", "fleet-dir", "dir", "out", "from", "docs", "save"}
)

// PathFlag expands ~, which no shell does in a file, in a quoted variable or in --data=~/weir.
type PathFlag struct {
	pflag.Value
	Secret bool // a user may give the secret itself by mistake, so Set never fails: pflag would print the value
	Store  bool // the value may be the URL of an object store
}

func (f PathFlag) Set(s string) error {
	path, err := storefile.ResolvePath(s)
	switch {
	case err == nil:
		return f.Value.Set(path)
	case f.Secret:
		return f.Value.Set(s) // the error comes later, when the file is opened
	case f.Store && storefile.IsURL(s):
		return f.Value.Set(s) // storefile.ParseURL refuses the URL later, without printing it
	}
	return err
}
