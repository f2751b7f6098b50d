package thanosstore

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyZoneRedundantBucketsSurviveAZone(t *testing.T) {
	oss := func(name string) string {
		return "<BucketInfo><Bucket><DataRedundancyType>" + name + "</DataRedundancyType></Bucket></BucketInfo>"
	}
	for _, c := range []struct {
		open       func(*testing.T, string) *Store
		name, body string // no name stands for an error
		survives   bool
	}{
		{azureAt, "Standard_LRS", "", false},
		{azureAt, "Standard_RAGRS", "", false},
		{azureAt, "Premium_ZRS", "", true},
		{azureAt, "Standard_GZRS", "", true},
		{azureAt, "", "", false},
		{ossAt, "LRS", oss("LRS"), false},
		{ossAt, "ZRS", oss("ZRS"), true},
		{ossAt, "", oss(""), false},
		{gcsAt, "dual-region", `{"locationType":"dual-region"}`, true},
		{gcsAt, "zone", `{"locationType":"zone"}`, false},
		{gcsAt, "", `{}`, false},
	} {
		s := c.open(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Ms-Sku-Name", c.name)
			respond(w, http.StatusOK, "%s", c.body)
		}))
		name, survives, err := s.Redundancy(t.Context())
		require.Equal(t, c.name == "", err != nil, err)
		require.Equal(t, c.name, name)
		require.Equal(t, c.survives, survives, c.name)
	}
}
