package thanosstore

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore/storefile"
)

func TestTheOSSRegionComesFromTheEndpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"oss-cn-hangzhou.aliyuncs.com":             "cn-hangzhou",
		"oss-cn-hangzhou-internal.aliyuncs.com":    "cn-hangzhou",
		"oss-ap-southeast-1-internal.aliyuncs.com": "ap-southeast-1",
		"OSS-eu-central-1.aliyuncs.com:443/":       "eu-central-1",
		"cn-beijing.oss.aliyuncs.com":              "cn-beijing",
		"oss-accelerate.aliyuncs.com":              "",
		"oss-accelerate-overseas.aliyuncs.com":     "",
		"oss-cn-hzfinance.aliyuncs.com":            "",
		"127.0.0.1:9000":                           "",
	} {
		var cfg ossConfig
		cfg.Endpoint = "https://" + endpoint
		require.Equal(t, want, cfg.region(), endpoint)
	}
}

func TestOSSSignsWithVersion4IfItKnowsTheRegion(t *testing.T) {
	const v4 = `^OSS4-HMAC-SHA256 Credential=a/\d{8}/cn-beijing/oss/aliyun_v4_request,Signature=[0-9a-f]{64}$`
	for region, want := range map[string]string{"cn-beijing": v4, "oss-cn-beijing": v4, "": "^OSS a:"} {
		signatures := make(chan string, 1)
		url := serve(t, func(w http.ResponseWriter, r *http.Request) {
			signatures <- r.Header.Get("Authorization")
			respond(w, http.StatusForbidden, "")
		})
		file, err := storefile.Parse([]byte("type: ALIYUNOSS\nconfig:\n  bucket: bucket\n  access_key_id: a\n" +
			"  access_key_secret: s\n  endpoint: " + url + "\n  region: " + region))
		require.NoError(t, err)
		s, err := Open(file)
		require.NoError(t, err)
		for _, operation := range operations {
			require.Error(t, operation(nil, s))
			require.Regexp(t, want, <-signatures)
		}
		require.Equal(t, region == "", s.Warning(t.Context()) != "")
		require.NoError(t, s.Close())
	}
}

func TestSoftDeleteIsReportedIfThePolicyIsReadable(t *testing.T) {
	azure := func(policy string) string {
		return "<StorageServiceProperties><DeleteRetentionPolicy>" + policy +
			"</DeleteRetentionPolicy></StorageServiceProperties>"
	}
	for _, c := range []struct {
		open       func(*testing.T, string) *Store
		status     int
		body, want string
	}{
		{gcsAt, 200, `{"softDeletePolicy":{"retentionDurationSeconds":"604800","effectiveTime":"2025-01-01T00:00:00Z"}}`,
			"7 more days.*gs://bucket"},
		{gcsAt, 200, `{"softDeletePolicy":{"retentionDurationSeconds":"0"}}`, "^$"},
		{gcsAt, 403, "", "^$"},
		{gcsAt, 503, "", "^$"},
		{azureAt, 200, azure("<Enabled>true</Enabled><Days>14</Days>"), "14 more days"},
		{azureAt, 200, azure("<Enabled>false</Enabled>"), "^$"},
		{azureAt, 403, "", "^$"},
	} {
		s := c.open(t, serve(t, func(w http.ResponseWriter, _ *http.Request) { respond(w, c.status, "%s", c.body) }))
		require.Regexp(t, c.want, s.Warning(t.Context()), c.body)
	}
}
