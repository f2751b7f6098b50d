package zonalfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal/zonal"
)

const (
	first = "stores:\n  - {zone: a, url: \"file:///a\"}\n"
	two   = first + "  - {zone: b, url: \"file:///b\"}\n"
)

func read(t *testing.T, dir, text string) (File, error) {
	path := filepath.Join(dir, "zonal.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return Read(path)
}

func TestValidFiles(t *testing.T) {
	dir := t.TempDir()
	defaults := zonal.DefaultLimits()
	a := Store{"a", "file:///a"}
	for text, want := range map[string]File{
		"stores: []": {Limits: defaults},
		two:          {Stores: []Store{a, {"b", "file:///b"}}, Limits: defaults},

		first + "  - zone: 2\n    config: b.yaml\n  - zone: c\n    url: file://${CONFIG_DIR}/c\n": {
			Stores: []Store{a, {"2", dir + "/b.yaml"}, {"c", "file://" + dir + "/c"}}, Limits: defaults,
		},
		"stores: []\nmax_object_size: 1 MiB\ncommit_cost: 0": {
			Limits: zonal.Limits{MaxObjectBytes: 1 << 20, TokensPerMiB: defaults.TokensPerMiB}, Priced: true,
		},
	} {
		got, err := read(t, dir, text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                 "empty",
		"stores:":          "or [] for none; found no value",
		"commit_cost: 1":   "stores: required key is missing",
		first:              "found a list of 1",
		two[:len(two)-5]:   "invalid YAML",
		two + "  - a\n":    ":4: stores: expected a mapping",
		two + "- a\n- b\n": "invalid YAML",

		first + "  - {zone: A, url: 'file:///b'}":            `:3: stores: a second store in zone "A"`,
		first + "  - {zone: b, url: 'file:///a'}":            "listed twice",
		first + "  - {url: 'file:///b'}":                     "needs a zone",
		first + "  - {zone: 'b c', url: 'file:///b'}":        "without spaces",
		first + "  - {zone: b}":                              "either url",
		first + "  - {zone: b, url: 'file:///b', config: b}": "either url",
		first + "  - {zone: b, uri: 'file:///b'}":            `:3: unknown key "uri"`,
		first + "  - {zone: b, url: /b}":                     "scheme of a store",
		first + "  - {zone: b, config: 's3://bucket'}":       "a URL goes under the key url",
		first + "  - {zone: b, url: 's3://k:hidden@bucket'}": "must not hold credentials",

		two + "max_object_size: 5MiB": "from 1KiB to 4MiB",
		two + "max_object_size: 448":  "from 1KiB to 4MiB",
		two + "mib_cost: -1":          "mib_cost: expected a number",
		two + "commit-cost: 1":        `unknown key "commit-cost"`,
	} {
		_, err := read(t, t.TempDir(), text)
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "hidden")
	}
}
