package storefile

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
)

// environment returns a getenv for variables that are written as NAME=value and separated by spaces.
func environment(variables string) func(string) string {
	return func(wanted string) string {
		for variable := range strings.FieldsSeq(variables) {
			if name, value, _ := strings.Cut(variable, "="); name == wanted {
				return value
			}
		}
		return ""
	}
}

const ossKey = "OSS_ACCESS_KEY_ID=id OSS_ACCESS_KEY_SECRET=hunter2 "

var validURLs = []struct{ url, variables, want string }{
	{"s3://logs", "", `{type: S3, prefix: "", config: {bucket: logs, endpoint: s3.amazonaws.com, aws_sdk_auth: true}}`},
	{"S3://logs/a/b%40c/", "AWS_REGION=eu-west-1 AWS_DEFAULT_REGION=us-east-2", `{type: S3, prefix: a/b@c, config:
		{bucket: logs, endpoint: s3.eu-west-1.amazonaws.com, region: eu-west-1, aws_sdk_auth: true}}`},
	{"s3://logs/007", "AWS_DEFAULT_REGION=cn-north-1", `{type: S3, prefix: "007", config:
		{bucket: logs, endpoint: s3.cn-north-1.amazonaws.com.cn, region: cn-north-1, aws_sdk_auth: true}}`},
	{"s3://logs/p", "AWS_ENDPOINT_URL=http://127.0.0.1:7070/ AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=hunter2",
		`{type: S3, prefix: p, config: {bucket: logs, endpoint: "127.0.0.1:7070", insecure: true, aws_sdk_auth: true}}`},
	{"s3://logs/p", "AWS_ENDPOINT_URL=http://all.test AWS_ENDPOINT_URL_S3=s3.test AWS_CA_BUNDLE=/ca.pem",
		`{type: S3, prefix: p, config:
		{bucket: logs, endpoint: s3.test, aws_sdk_auth: true, http_config: {tls_config: {ca_file: /ca.pem}}}}`},
	{"s3://logs/p?endpoint=https://[::1]:9000&region=auto", "AWS_ENDPOINT_URL=http://all.test AWS_REGION=eu-west-1",
		`{type: S3, prefix: p, config: {bucket: logs, endpoint: "[::1]:9000", region: auto, aws_sdk_auth: true}}`},
	{"s3://logs/p", "AWS_ENDPOINT_URL=http://all.test AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true",
		`{type: S3, prefix: p, config: {bucket: logs, endpoint: s3.amazonaws.com, aws_sdk_auth: true}}`},
	{"s3://wal--use1-az4--x-s3/p", "AWS_REGION=us-east-1", `{type: S3, prefix: p, config: {bucket: wal--use1-az4--x-s3,
		endpoint: s3express-use1-az4.us-east-1.amazonaws.com, region: us-east-1, aws_sdk_auth: true}}`},
	{"gs://logs/p", "", `{type: GCS, prefix: p, config: {bucket: logs}}`},
	{"az://logs/p?account=acme", "AZURE_STORAGE_ACCOUNT=other",
		`{type: AZURE, prefix: p, config: {container: logs, storage_account: acme}}`},
	{"az://logs/p", "AZURE_STORAGE_ACCOUNT=acme AZURE_STORAGE_KEY=hunter2",
		`{type: AZURE, prefix: p, config: {container: logs, storage_account: acme, storage_account_key: hunter2}}`},
	{"az://logs/p", "AZURE_STORAGE_CONNECTION_STRING=AccountName=acme;AccountKey=k AZURE_STORAGE_KEY=hunter2",
		`{type: AZURE, prefix: p, config:
		{container: logs, storage_account: acme, storage_connection_string: AccountName=acme;AccountKey=k}}`},
	{"oss://logs/p?region=oss-cn-beijing", ossKey, `{type: ALIYUNOSS, prefix: p, config: {bucket: logs, region: cn-beijing,
		endpoint: "https://oss-cn-beijing.aliyuncs.com", access_key_id: id, access_key_secret: hunter2}}`},
	{"oss://logs/p", "OSS_ENDPOINT=oss.test OSS_SESSION_TOKEN=stray ALIBABA_CLOUD_ACCESS_KEY_ID=id " +
		"ALIBABA_CLOUD_ACCESS_KEY_SECRET=s ALIBABA_CLOUD_SECURITY_TOKEN=t", `{type: ALIYUNOSS, prefix: p, config:
		{bucket: logs, endpoint: "https://oss.test", access_key_id: id, access_key_secret: s, security_token: t}}`},
	{"file:///var/my%20store/", "", `{type: FILESYSTEM, prefix: "", config: {directory: /var/my store}}`},
}

func TestAURLStandsForAFile(t *testing.T) {
	for _, c := range validURLs {
		file, err := ParseURL(c.url, environment(c.variables))
		require.NoError(t, err, c.url)
		require.YAMLEq(t, strings.ReplaceAll(c.want, "\t", " "), string(file.YAML()), c.url)
	}
}

var badURLs = []struct{ url, variables, want string }{
	{"s3://id:hunter2@logs/p", "", "must not hold credentials"},
	{"s3://id:hun/$hunter2@logs/p", "", "AWS_ACCESS_KEY_ID"},
	{"s3://id:hunter2/p", "", "?endpoint=https://HOST:PORT"},
	{"s3:/id:hunter2@logs", "", "write s3://BUCKET/PREFIX"},
	{"ftp://id:hunter2@logs", "", "write s3://BUCKET/PREFIX"},
	{"https://logs.s3.amazonaws.com/?sig=hunter2", "", "an HTTP address does not name a store"},
	{"s3://", "", "names no bucket"},
	{"s3://a", "", "3 or more letters"},
	{"s3://logs/p\n", "", "line break"},
	{"s3://logs/$(POD)", "", "has a variable"},
	{"s3://logs/p#hunter2", "", "has a #"},
	{"s3://logs/100%", "", "invalid escape"},
	{"s3://logs/a//b", "", "two slashes in a row"},
	{"s3://logs/../b", "", "starts with a dot"},
	{"s3://logs/" + strings.Repeat("p", objectstore.MaxPrefix+1), "", "at most 128"},
	{"s3://logs?region=a&secret_key=hunter2", "", "parameter 2 of the URL is unknown; it takes only endpoint and region"},
	{"s3://logs?region=a&region=b", "", "region twice"},
	{"s3://logs?region=", "", "region of the URL is empty"},
	{"s3://logs?endpoint=http://id:hunter2%40s3.test", "", "the parameter endpoint of the URL is invalid"},
	{"s3://logs", "AWS_ENDPOINT_URL=http://id:hunter2@s3.test", "AWS_ENDPOINT_URL is invalid"},
	{"s3://logs", "AWS_ENDPOINT_URL_S3=https://s3.test/logs", "AWS_ENDPOINT_URL_S3 is invalid"},
	{"s3://logs", "AWS_REGION=a.test/hunter2", "AWS_REGION is invalid"},
	{"s3://logs", "AWS_SECRET_ACCESS_KEY=hunter2", "set both or neither"},
	{"s3://wal--use1-az4--x-s3", "", "set AWS_REGION"},
	{"gs://logs?region=a", "", "takes no parameters"},
	{"az://logs", "AZURE_STORAGE_KEY=hunter2", "set AZURE_STORAGE_ACCOUNT"},
	{"az://logs?account=a", "AZURE_STORAGE_CONNECTION_STRING=AccountName=b;AccountKey=hunter2", "different accounts"},
	{"oss://logs", ossKey, "set OSS_REGION or OSS_ENDPOINT"},
	{"oss://logs?region=cn-beijing", "", "needs a key"},
	{"oss://logs?region=cn-beijing", "OSS_ACCESS_KEY_SECRET=hunter2", "only one of OSS_ACCESS_KEY_ID"},
	{"file://store", "", "three slashes"},
	{"file:///", "", "root directory"},
	{"file:///store?x=1", "", "takes no parameters"},
	{"file:///a%0Ab", "", "invalid escape"},
}

func TestABadURLIsRefusedWithoutItsSecrets(t *testing.T) {
	for _, c := range badURLs {
		require.True(t, IsURL(c.url), c.url)
		_, err := ParseURL(c.url, environment(c.variables))
		require.ErrorContains(t, err, c.want, c.url)
		require.NotContains(t, err.Error(), "hunter2", c.url)
	}
}

func TestAPathThatExistsIsNoURL(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("s3:/logs", 0o700))
	require.NoError(t, os.WriteFile("s3:/logs/store.yaml", nil, 0o600))
	for value, want := range map[string]bool{
		"s3://logs/store.yaml": false, "s3://logs/other": true, "store.yaml": false, "/dev/stdin": false, "": false,
		"s3.yaml": false, "a:b.yaml": false,
	} {
		require.Equal(t, want, IsURL(value), value)
	}
}

func FuzzParseURL(f *testing.F) {
	for _, c := range append(validURLs, badURLs...) {
		f.Add(c.url, "")
		f.Add(c.url, "http://s3.test:9000")
	}
	// The input cannot hold this secret by chance, so an error that has it took it from the environment.
	const secret = "c1b7e0d94f2a"
	keys := environment("AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=" + secret + " AZURE_STORAGE_KEY=" + secret +
		" OSS_ACCESS_KEY_ID=id OSS_ACCESS_KEY_SECRET=" + secret)
	f.Fuzz(func(t *testing.T, value, endpoint string) {
		file, err := ParseURL(value, func(name string) string {
			if strings.Contains(name, "_ENDPOINT") {
				return endpoint
			}
			return keys(name)
		})
		if err != nil {
			require.NotContains(t, err.Error(), secret)
			require.NotContains(t, err.Error(), "\n")
			return
		}
		if file.Type != objectstore.TypeFilesystem {
			require.NotContains(t, value+file.S3.Endpoint, "@", "a valid URL is printed, so it has no credentials")
		}
		if file.Prefix != "" {
			require.NoError(t, objectstore.CheckKey(file.Prefix))
		}
		again, err := Parse(file.YAML()) // as a node reads the file that weir init has written
		require.NoError(t, err)
		require.Equal(t, file.Config, again.Config)
	})
}
