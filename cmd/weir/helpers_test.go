package main

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

const (
	walOnVolume  = server.WALOnVolume
	walOfObjects = server.WALOfObjects
	memoryMin    = 256 << 20 // the smallest --memory
)

type aclBinding = kmsg.CreateACLsRequestCreation

func newCLI(t *testing.T, flags ...string) clitest.CLI { return clitest.New(t, rootCommand, flags...) }
