package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheBrokersMessageReplacesTheLibrarysDescription(t *testing.T) {
	err := KafkaError(kerr.InvalidRequest, "the name is reserved")
	require.EqualError(t, err, "INVALID_REQUEST: the name is reserved")
	require.ErrorIs(t, err, kerr.InvalidRequest)
}
