package server

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/controller/elastic/fleet"
)

// localFleetSettings configure --fleet local, whose instances are processes of a `weir dev up` supervisor.
type localFleetSettings struct{ dir string }

func (s *localFleetSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.dir, "fleet-dir", "", "with --fleet local: the --dir of the weir dev cluster")
}

func (s *localFleetSettings) validate(c *serverConfig) error {
	if (c.elastic.provider == fleetLocal) != (s.dir != "") {
		return errors.New("--fleet local and --fleet-dir must be set together; `weir dev up --scale 1..6` sets both")
	}
	return nil
}

func (s *localFleetSettings) provider() (fleet.Provider, error) {
	return localcluster.Provider{Dir: s.dir}, nil
}
