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
		require.Equal(t, want, table.Locate(address), address)
	}
}

func TestResolve(t *testing.T) {
	table, err := ParseSubnets("eu-1a=10.0.0.0/16,eu-1a-edge=10.1.0.0/16")
	require.NoError(t, err)
	known := Known{Racks: []string{"eu-1a", "eu-1b", "eu-1b-2"}, Subnets: table}
	for _, c := range []struct {
		clues Clues
		want  Location
	}{
		{Clues{}, Location{}},
		{Clues{Named: "eu-1b", Subnet: "eu-1a", Rack: "eu-1a"}, Location{"eu-1b", "eu-1b", ""}},
		{Clues{Named: "eu-1b-StreamThread-1-producer", Subnet: "eu-1a"}, Location{"eu-1b", "eu-1b", ""}},
		{Clues{Named: "eu-1a|east->west|MirrorSourceConnector-0|replication-consumer"}, Location{"eu-1a", "eu-1a", ""}},
		{Clues{Named: "eu-1b-2-admin"}, Location{"eu-1b-2", "eu-1b-2", ""}},
		{Clues{Named: "eu-1b-20"}, Location{"eu-1b", "eu-1b", ""}},
		{Clues{Named: "eu-1bb", Subnet: "eu-1a"}, Location{"eu-1a", "eu-1a", "eu-1bb"}},
		{Clues{Named: "EU-1A"}, Location{"EU-1A", "", "EU-1A"}},
		{Clues{Named: "eu", Rack: "eu-1b"}, Location{"eu", "eu-1b", "eu"}},
		{Clues{Named: "eu-1a-edge-0"}, Location{"eu-1a-edge", "eu-1a-edge", "eu-1a-edge"}},
		{Clues{Named: "eu-1a-edge", Subnet: "eu-1a"}, Location{"eu-1a", "eu-1a", "eu-1a-edge"}},
		{Clues{Subnet: "eu-1a-edge"}, Location{"eu-1a-edge", "eu-1a-edge", "eu-1a-edge"}},
		{Clues{Rack: "eu-1a-edge"}, Location{"", "eu-1a-edge", "eu-1a-edge"}},
		{Clues{Rack: "euw1-az1"}, Location{"", "", "euw1-az1"}},
		{Clues{Subnet: "eu-1a", Rack: "euw1-az1"}, Location{"eu-1a", "eu-1a", "euw1-az1"}},
	} {
		require.Equal(t, c.want, known.Resolve(c.clues), "%+v", c.clues)
	}
	require.Equal(t, Location{"x", "x", ""}, Known{}.Resolve(Clues{Named: "x", Rack: "y"}), "a cluster without racks")
}
