package server

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/clustersettings"
)

// sharedSettings are the server settings that have one value for the whole cluster.
type sharedSettings struct {
	optionalSteps

	set *pflag.FlagSet
	// given has the settings that the command line, the environment or the file has set, even to their default.
	given map[clustersettings.ID]int64
}

// flags defines a flag for each row of clustersettings.Table.
func (s *sharedSettings) flags(f *pflag.FlagSet) {
	s.set, s.given = f, map[clustersettings.ID]int64{}
	for id, setting := range clustersettings.Table {
		flag := f.VarPF(sharedFlag{clustersettings.ID(id), s.given}, setting.Flag, "",
			fmt.Sprintf("%s (%s)", setting.Doc, setting.Name))
		if setting.Unit == clustersettings.Bool {
			flag.NoOptDefVal = "true"
		}
	}
}

func (s *sharedSettings) values() clustersettings.Values {
	values := clustersettings.Defaults()
	for id, n := range s.given {
		values[id] = n
	}
	return values
}

func (s *sharedSettings) validate(*serverConfig) error {
	values := s.values()
	conflicts := values.Conflicts()
	if len(conflicts) == 0 {
		return nil
	}
	c := conflicts[0]
	low, high := clustersettings.Table[c.Low], clustersettings.Table[c.High]
	return fmt.Errorf("--%s %s must %s --%s %s", low.Flag, low.Format(values[c.Low]), c.Rule,
		high.Flag, high.Format(values[c.High]))
}

func (s *sharedSettings) configure(_ *serverConfig, cfg *node.Config) error {
	cfg.SettingValues, cfg.GivenFlags = s.given, s.texts()
	return nil
}

// texts returns, by flag name, the values that this node reports to the others: the shared flags that were set, and any
// other flag that nodes compare with each other, if it differs from its default.
func (s *sharedSettings) texts() map[string]string {
	texts := map[string]string{}
	if s.set == nil {
		return texts
	}
	for id := range s.given {
		texts[clustersettings.Table[id].Flag] = sharedFlag{id, s.given}.String()
	}
	s.set.VisitAll(func(f *pflag.Flag) {
		if clustersettings.Compared(f.Name) && f.Value.String() != f.DefValue {
			texts[f.Name] = f.Value.String()
		}
	})
	if _, given := texts[clustersettings.ClientTLS]; given {
		texts[clustersettings.ClientTLS] = "set"
	}
	return texts
}

// sharedFlag is the pflag.Value of one shared setting.
type sharedFlag struct {
	id    clustersettings.ID
	given map[clustersettings.ID]int64
}

func (f sharedFlag) String() string {
	setting := clustersettings.Table[f.id]
	if value, given := f.given[f.id]; given {
		return setting.Format(value)
	}
	return setting.Format(setting.Default)
}

func (f sharedFlag) Set(s string) error {
	value, err := clustersettings.Table[f.id].ParseFlag(s)
	if err == nil {
		f.given[f.id] = value
	}
	return err
}

// ReadsUnits keeps cli.AcceptUnits from wrapping the flag.
func (sharedFlag) ReadsUnits() {}

// Type names the flag's value in --help.
func (f sharedFlag) Type() string {
	switch clustersettings.Table[f.id].Unit {
	case clustersettings.Millis, clustersettings.Minutes:
		return "duration"
	case clustersettings.Bytes:
		return "size"
	case clustersettings.Count:
		return "int32"
	case clustersettings.Bool:
		return "bool"
	case clustersettings.Ratio:
		return "float"
	case clustersettings.Budget:
		return "budget"
	case clustersettings.Policy:
		return listType
	default:
		return "string"
	}
}
