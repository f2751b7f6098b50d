package awsfleet

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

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

func TestBandwidthRetriesOnlyWhatMayPass(t *testing.T) {
	described := element("instanceTypeSet", element("item", element("networkInfo",
		element("networkCards", element("item", element("baselineBandwidthInGbps", "8"))))))
	for code, retried := range map[string]bool{
		"RequestLimitExceeded": true, "InternalError": true, "UnauthorizedOperation": false,
	} {
		t.Run(code, func(t *testing.T) {
			var failed atomic.Bool
			api := serveQuery(t, func(string, url.Values) (string, string) {
				if failed.Swap(true) {
					return described, ""
				}
				return "", code
			})
			s := openSession(t, api, newMetadataStub(t, here, map[string]string{"instance-type": "m6in.large"}))
			got, err := s.Bandwidth(t.Context())
			if !retried {
				require.ErrorContains(t, err, code)
				return
			}
			require.NoError(t, err)
			require.EqualValues(t, 1e9, got)
		})
	}
}

func TestBandwidthOutlastsAFailureOfTheMetadataService(t *testing.T) {
	api := serveQuery(t, func(string, url.Values) (string, string) { return "", "UnauthorizedOperation" })
	metadata := newMetadataStub(t, here, map[string]string{"instance-type": "m6in.large"})
	s := openSession(t, api, metadata)
	metadata.update(func() { metadata.status = http.StatusTooManyRequests })
	time.AfterFunc(bandwidthRetry/2, func() { metadata.update(func() { metadata.status = 0 }) })
	_, err := s.Bandwidth(t.Context())
	require.ErrorContains(t, err, "UnauthorizedOperation", "it got as far as EC2")
}

func TestBandwidthNamesTheThrottlingWhenItGivesUp(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var requests atomic.Int32
	api := serveQuery(t, func(string, url.Values) (string, string) {
		if requests.Add(1) == 2 {
			cancel()
		}
		return "", "RequestLimitExceeded"
	})
	s := openSession(t, api, newMetadataStub(t, here, map[string]string{"instance-type": "m6in.large"}))
	_, err := s.Bandwidth(ctx)
	require.ErrorContains(t, err, "RequestLimitExceeded")
	require.EqualValues(t, 2, requests.Load())
}
