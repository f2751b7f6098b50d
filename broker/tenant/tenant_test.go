package tenant

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata"
)

func TestNamespacesAreDisjointAndReversible(t *testing.T) {
	names := rapid.StringMatching(`[ab][ab-]{0,3}`)
	rapid.Check(t, func(t *rapid.T) {
		own, other := NamespaceOf(names.Draw(t, "own")), NamespaceOf(names.Draw(t, "other"))
		name := rapid.StringMatching(`(ns|[ab._-]){1,8}`).Draw(t, "name")
		stored := own.Add(name)
		require.Equal(t, name, own.Strip(stored))
		require.Equal(t, own, Of(stored))
		require.Equal(t, own, NamespaceOf(own.Name()))
		fold := strings.NewReplacer(".", "_").Replace // as topic names collide
		require.Equal(t, own == other, strings.HasPrefix(fold(stored), fold(string(other))))
	})
}

func TestParseChangeRefusesBadInput(t *testing.T) {
	for _, c := range []struct{ name, key, value, want string }{
		{"Team", ActionKey, "create", "invalid tenant name"},
		{"a.b", ActionKey, "create", "invalid tenant name"},
		{"a_b", ActionKey, "create", "invalid tenant name"},
		{strings.Repeat("a", NameMax+1), ActionKey, "create", "invalid tenant name"},
		{"a", ActionKey, "rename", "unknown tenant setting"},
		{"a", stateKey, "create", "unknown tenant setting"},
		{"a", Partitions.Key(), "-1", "whole number"},
		{"a", Storage.Key(), "1GiB", "whole number"},
		{"a", "user.", "full", "1 to 1024 bytes"},
		{"a", "user.ANONYMOUS", "full", "must log in"},
		{"a", "user.User:alice", "full", "without User:"},
		{"a", "user.alice", "some", "unknown access"},
	} {
		_, err := ParseChange(c.name, []metadata.Config{{Key: c.key, Value: c.value}})
		require.ErrorContains(t, err, c.want, "%+v", c)
	}
}

// The keys and values are those of docs/internals/format/tenants.md.
func TestStoredSettings(t *testing.T) {
	stored := []metadata.Config{
		{Key: "state", Value: "active"}, {Key: "producer_byte_rate", Value: "1"}, {Key: "consumer_byte_rate", Value: "2"},
		{Key: "request_percentage", Value: "3"}, {Key: "max_partitions", Value: "4"}, {Key: "max_groups", Value: "5"},
		{Key: "max_connections", Value: "6"}, {Key: "max_storage_bytes", Value: "7"},
	}
	parsed := Parse("a", stored)
	require.Equal(t, &Tenant{Name: "a", Namespace: "ns.a.", Limits: Limits{1, 2, 3, 4, 5, 6, 7}}, parsed)
	require.Equal(t, stored, parsed.settings())
	require.True(t, Parse("a", []metadata.Config{{Key: "state", Value: "unheard of"}}).Deleted)
}
