package awsfleet

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBandwidthIsTheBaselineOfTheInstanceType(t *testing.T) {
	card := func(index, baseline string) string {
		return element("item", element("networkCardIndex", index)+element("baselineBandwidthInGbps", baseline)+
			element("peakBandwidthInGbps", "25.0"))
	}
	network := func(cards string) string {
		return element("item", element("networkInfo", element("defaultNetworkCardIndex", "0")+element("networkCards", cards)))
	}
	for _, c := range []struct {
		name, instanceType string
		described, code    string
		want               int64
		wantError          string
	}{
		{"one card", "m6in.large", network(card("0", "3.125")), "", 390_625_000, ""},
		{"two cards", "m6in.32xlarge", network(card("1", "8") + card("0", "4")), "", 500_000_000, ""},
		{"no right", "m6in.large", "", "UnauthorizedOperation", 0, "UnauthorizedOperation"},
		{"no baseline", "m1.small", network(""), "", 0, `no baseline bandwidth for instance type "m1.small"`},
		{"no network", "m1.small", element("item", ""), "", 0, "no baseline bandwidth"},
		{"no type in the metadata", "", "", "", 0, "instance metadata instance-type"},
	} {
		t.Run(c.name, func(t *testing.T) {
			api := serveQuery(t, func(action string, form url.Values) (xml, code string) {
				assert.Equal(t, "DescribeInstanceTypes", action)
				assert.Equal(t, c.instanceType, form.Get("InstanceType.1"))
				return element("instanceTypeSet", c.described), c.code
			})
			s := openSession(t, api, newMetadataStub(t, here, map[string]string{"instance-type": c.instanceType}))
			got, err := s.Bandwidth(t.Context())
			if c.wantError != "" {
				require.ErrorContains(t, err, c.wantError)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}
