package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/internal/fleet"
)

type localFleetSettings struct{}

func (*localFleetSettings) flags(*pflag.FlagSet) {}

func (*localFleetSettings) validate(*serverConfig) error { return nil }

func (*localFleetSettings) provider() (fleet.Provider, error) { return nil, errors.ErrUnsupported }
