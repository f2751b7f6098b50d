package sasl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScramKeepsNoLargeMessage(t *testing.T) {
	a, sc, _ := newAuthenticator(t)
	_, _, err := a.Start(ScramSHA256)(sc, []byte("n,,n=alice,r="+strings.Repeat("x", 60_000)))
	require.ErrorContains(t, err, "the limit is")
	_, _, err = a.Start(ScramSHA256)(sc, []byte("n,,n="+strings.Repeat("=2C", 1024)+",r="+strings.Repeat("x", 64)))
	require.NoError(t, err, "the longest user name")
}
