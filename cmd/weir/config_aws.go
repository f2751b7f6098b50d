package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host/oshost"
	"github.com/weirmq/weir/internal/fleet"
)

type awsSettings struct{}

func (*awsSettings) flags(*pflag.FlagSet) {}

func (*awsSettings) validate(*serverConfig) error { return nil }

func (*awsSettings) provider(*oshost.Host) (fleet.Provider, error) { return nil, errors.ErrUnsupported }
