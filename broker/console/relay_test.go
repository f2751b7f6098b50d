package console

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzCallKeepsItsFrame(f *testing.F) {
	f.Add("line\nbreak", []byte("\n{}\n"))
	f.Fuzz(func(t *testing.T, user string, frame []byte) {
		var call Call
		require.NoError(t, call.Decode((&Call{Op: OpKafka, User: user, Frame: frame}).Encode()))
		require.Equal(t, string(frame), string(call.Frame))
		var result Result
		if result.Decode(frame) == nil {
			require.Less(t, len(result.Frame), len(frame))
		}
	})
}
