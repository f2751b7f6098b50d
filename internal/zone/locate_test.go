package zone

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestZoneInClientID(t *testing.T) {
	for _, c := range []struct{ id, zone, trimmed string }{
		{"", "", ""},
		{"app", "", "app"},
		{"zone=a", "a", ""},
		{"app, zone=a ,v=2", "a", "app,v=2"},
		{"zone=a,app,zone=b", "a", "app"},
		{"app,timezone=UTC", "", "app,timezone=UTC"},
		{"app,zone=", "", "app"},
	} {
		require.Equal(t, c.zone, FromClientID(c.id), c.id)
		require.Equal(t, c.trimmed, TrimClientID(c.id), c.id)
	}
}

func TestLocate(t *testing.T) {
	table, err := ParseSubnets("narrow=10.1.0.0/16,wide=10.0.0.0/8,six=fe80::/10")
	require.NoError(t, err)
	for address, want := range map[string]string{
		"10.1.255.255:1": "narrow", "10.2.0.0:1": "wide", "[::ffff:10.1.0.1]:1": "narrow", "[fe80::1%eth0]:1": "six",
		"11.0.0.0:1": "", "client:1": "", "": "",
	} {
		require.Equal(t, want, table.Locate("app", address), address)
		require.Equal(t, "own", table.Locate("app,zone=own", address), address)
	}
}
