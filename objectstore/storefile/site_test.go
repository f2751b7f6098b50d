package storefile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEverySpellingOfASiteGivesTheSameName(t *testing.T) {
	for want, spellings := range map[string][]string{
		"the zone usw2-az1": {
			"s3://weir--usw2-az1--x-s3/wal?region=us-west-2",
			"s3://weir--usw2-az1--x-s3/other?region=us-west-2",
			"s3://other--usw2-az3--usw2-az1--x-s3?region=us-west-2&endpoint=http://127.0.0.1:1",
			"s3://point--usw2-az1--xa-s3?region=us-west-2",
			"{type: s3, config: {bucket: alias, endpoint: s3express-usw2-az1.dualstack.us-west-2.amazonaws.com}}",
		},
		"the zone usw2-lax1-az1": {"s3://weir--usw2-lax1-az1--x-s3?region=us-west-2"},
		"the S3 bucket wal": {
			"s3://wal/a", "s3://wal/b?region=us-west-2", "s3://wal?endpoint=s3-fips.dualstack.us-west-2.amazonaws.com",
			"s3://wal?endpoint=bucket.vpce-1a.s3.us-west-2.vpce.amazonaws.com",
		},
		"the bucket wal at minio.example": {
			"s3://wal/a?endpoint=http://minio.example", "s3://wal/b?endpoint=https://MinIO.example.:443",
			"{type: S3, prefix: c, config: {bucket: wal, endpoint: 'minio.example:80', insecure: true}}",
		},
		"the bucket wal at [::1]:9000": {"s3://wal?endpoint=http://[::1]:9000"},
		// These are the operator's own servers, of which each zone may have one with the same bucket name.
		"the bucket wal at ec2-1.compute.amazonaws.com":        {"s3://wal?endpoint=ec2-1.compute.amazonaws.com"},
		"the bucket wal at s3-a.elb.us-west-2.amazonaws.com":   {"s3://wal?endpoint=s3-a.elb.us-west-2.amazonaws.com"},
		"the bucket wal at nlb-1.cn-hangzhou.nlb.aliyuncs.com": {"s3://wal?endpoint=nlb-1.cn-hangzhou.nlb.aliyuncs.com"},

		"the GCS bucket wal": {"gs://wal/a", "{type: GCS, config: {bucket: wal}}", "s3://wal?endpoint=storage.googleapis.com"},
		"the OSS bucket wal": {
			"{type: ALIYUNOSS, config: {bucket: wal}}", "s3://wal?endpoint=oss-cn-hangzhou-internal.aliyuncs.com",
		},
		"the storage account fast": {
			"az://one?account=fast", "az://two/wal?account=Fast",
			"{type: AZURE, config: {container: three, storage_connection_string: 'AccountName=fast;AccountKey=secret'}}",
		},
		"the directory /mnt/a": {"file:///mnt/a", "{type: FILESYSTEM, prefix: b, config: {directory: /mnt//a/}}"},
		"":                     {"{type: GCS}", "{type: AZURE, config: []}"},
	} {
		for _, text := range spellings {
			file, err := Parse([]byte(text))
			if IsURL(text) {
				file, err = ParseURL(text, func(string) string { return "" })
			}
			require.NoError(t, err, text)
			require.Equal(t, want, file.Site(), text)
		}
	}
}
