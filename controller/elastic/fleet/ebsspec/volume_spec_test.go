package ebsspec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVolumeSpecValidate(t *testing.T) {
	for spec, want := range map[VolumeSpec]string{
		{"gp3", 0, 0}: "", {"gp3", 0, 750}: "", {"gp3", 8000, 2000}: "", {"io2", 100, 0}: "",
		{"gp3a", 0, 750}: "", {"gp3a", 1000, 250}: "", {"io2a", 256000, 0}: "",
		{"st1", 0, 0}:       "must be gp3, gp3a, io1, io2 or io2a",
		{"gp3a", 999, 0}:    "between 1000 and 80000",
		{"gp3a", 1000, 251}: "at least 1004",
		{"io2a", 0, 0}:      "requires --ebs-iops",
		{"io2a", 1000, 200}: "only to gp3 and gp3a",
		{"io2", 0, 0}:       "requires --ebs-iops",
		{"gp3", 100, 0}:     "between 3000 and 80000",
		{"io1", 64001, 0}:   "between 100 and 64000",
		{"io2", 1000, 200}:  "only to gp3",
		{"gp3", 0, -1}:      "between 125 and 2000",
		{"gp3", 3000, 1000}: "at least 4000",
	} {
		if want == "" {
			require.NoError(t, spec.Validate(), spec)
		} else {
			require.ErrorContains(t, spec.Validate(), want, spec)
		}
	}
}
