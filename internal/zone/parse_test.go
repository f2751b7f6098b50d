package zone

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEqualSubnetTablesHaveOneSpelling(t *testing.T) {
	const want = "b=10.0.0.0/16,a=10.1.0.0/16,a=fd00::/8"
	for _, text := range []string{
		want,
		"a=FD00:0::/8,a=10.1.0.0/16,b=10.0.0.0/16",
		" b = 10.0.0.0/16 , a=10.1.0.0/16,\ta=fd00::/8, ",
		"b=10.0.0.0/16\r\n\r\na=10.1.0.0/16,\r\na=fd00::/8\r\n",
		want + "," + want,
	} {
		table, err := ParseSubnets(text)
		require.NoError(t, err, text)
		require.Equal(t, want, table.String(), text)
	}
}

func TestInvalidSubnets(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.0/16=a":               "expected ZONE=CIDR",
		"a=10.0.0.1":                  "expected ZONE=CIDR",
		"a=10.0.0.0/33":               "expected ZONE=CIDR",
		"a=10.0.0.0/16;b=10.1.0.0/16": "expected ZONE=CIDR",
		"a=10.0.0.0/16,10.1.0.0/16":   `entry "10.1.0.0/16"`,
		"a=10.0.1.0/16":               "or write 10.0.0.0/16",
		"a=::ffff:10.0.0.0/104":       "write it as IPv4",
		"a=10.0.0.0/16,b=10.0.0.0/16": "10.0.0.0/16 is in both a and b",
		"=10.0.0.0/16":                `zone ""`,
		"- a=10.0.0.0/16":             "without spaces",
		"\ufeffa=10.0.0.0/16":         `zone "\ufeffa"`,

		strings.Repeat("a", 256) + "=::/0": "1 to 255 bytes",
	} {
		_, err := ParseSubnets(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestParsePorts(t *testing.T) {
	for text, want := range map[string]PortRange{
		"9700-9955": {9700, 9955}, " 1 - 2 ": {1, 2}, "65534..65535": {65534, 65535},
	} {
		got, err := ParsePorts(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "9700", "9700-", "-1-5", "0-5", "1-65536", "9700:9800", "1-2-3", "1-2,4-5"} {
		_, err := ParsePorts(text)
		require.ErrorContains(t, err, "expected FIRST-LAST", text)
	}
	for _, text := range []string{"9700-9700", "9700-99"} {
		_, err := ParsePorts(text)
		require.ErrorContains(t, err, "at least two ports", text)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"a=10.0.0.0/8, b=10.1.0.0/16\nc=fd00::/8", "9700-9955", "app, zone=a,zone=b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		require.Empty(t, FromClientID(TrimClientID(text)))
		table, _ := ParseSubnets(text)
		again, err := ParseSubnets(table.String())
		require.NoError(t, err)
		require.Equal(t, table, again)
		for _, subnet := range table {
			require.Equal(t, subnet.Zone, FromClientID("app,zone="+subnet.Zone))
			require.True(t, table.Has(table.Locate(netip.AddrPortFrom(subnet.Prefix.Addr(), 1).String())))
		}
		ports, err := ParsePorts(text)
		if err != nil {
			return
		}
		require.GreaterOrEqual(t, ports.Len(), 2)
		same, err := ParsePorts(ports.String())
		require.NoError(t, err)
		require.Equal(t, ports, same)
	})
}
