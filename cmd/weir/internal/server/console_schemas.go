package server

import (
	"errors"
	"log/slog"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/broker/console/userapi"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// consoleSchemaSettings give the console a schema registry.
type consoleSchemaSettings struct {
	registry cli.RegistryOptions
	tenants  []string
}

func (s *consoleSchemaSettings) flags(f *pflag.FlagSet) {
	s.registry.Flags(f, "with which the console decodes and produces records")
	f.StringSliceVar(&s.tenants, "schema-registry-tenants", nil,
		"tenants whose users may use the schema registry in the console, and so read all its schemas (default: none)")
}

func (s *consoleSchemaSettings) validate(showsRecords bool) error {
	switch {
	case len(s.tenants) > 0 && !s.registry.Enabled():
		return errors.New("--schema-registry-tenants needs --schema-registry")
	case s.registry.Enabled() && !showsRecords:
		return errors.New("--schema-registry is for the records in the console, which this node does not show; " +
			"remove it, or set --http without --http-read-only")
	}
	return s.registry.Validate()
}

func (s *consoleSchemaSettings) open(log *slog.Logger) (userapi.Schemas, error) {
	registry, err := s.registry.Open(records.DecodedBytesMax, log)
	return userapi.Schemas{Registry: registry, Tenants: s.tenants}, err
}
