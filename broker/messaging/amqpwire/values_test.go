package amqpwire

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzTableJSON(f *testing.F) {
	f.Add([]byte(`{"b":[1,2.5,null,{"c":false}],"a":"text","n":9007199254740993}`))
	f.Add([]byte(`[]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var table, again Table
		if json.Unmarshal(text, &table) != nil || len(text) > jsonBytesMax/8 {
			return
		}
		require.True(t, valid(table, KindTable, 0))
		encoded, err := json.Marshal(table)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(encoded, &again))
		require.Equal(t, table.Canonical(), again)
	})
}
