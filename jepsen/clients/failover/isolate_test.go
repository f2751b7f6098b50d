package main

import (
	"net"
	"testing"
)

func TestARunAcceptsOnlyANewNetworkNamespace(t *testing.T) {
	for _, c := range []struct {
		own      string
		flags    net.Flags
		accepted bool
	}{{"new", 0, true}, {"outer", 0, false}, {"another", net.FlagUp, false}} {
		err := checkUnused(c.own, "outer", []net.Interface{{Name: "lo", Flags: c.flags}})
		if (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
