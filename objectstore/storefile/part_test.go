package storefile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBelowChangesOnlyTheLocation(t *testing.T) {
	const section = "config: {bucket: weir, endpoint: 'h:1', access_key: &k '007', secret_key: *k, " +
		"http_config: {idle_conn_timeout: 1d}}\n"
	for prefix, want := range map[string]string{"": "x", "prefix: /a/b/": "a/b/x", "prefix: 12": "12/x"} {
		file, err := Parse([]byte("type: s3\n" + section + prefix))
		require.NoError(t, err)
		part, err := file.Below("x")
		require.NoError(t, err)
		reread, err := Parse(part.YAML())
		require.NoError(t, err)
		require.Equal(t, want, reread.Prefix)
		require.Equal(t, file.S3, reread.S3)
		require.Equal(t, []string{"007", "007"}, part.Secrets())
	}
}
