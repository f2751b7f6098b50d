package metadata_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func TestAnEndpointsAddressCanBeDialled(t *testing.T) {
	for host, want := range map[string]string{
		"a.example": "a.example:9092", "10.0.0.1": "10.0.0.1:9092", "::1": "[::1]:9092", "[::1]": "[::1]:9092",
	} {
		require.Equal(t, want, metadata.Endpoint{Host: host, Port: 9092}.Address())
	}
}
