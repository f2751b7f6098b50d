package records

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACursorEncodesItsPlacesAsArrays(t *testing.T) {
	const text = `{"topicId":"t","places":[[3,9007199254740993,256],[4,-1,0]]}`
	cursor := Cursor{TopicID: "t", Places: []place{
		{partition: 3, offset: 1<<53 + 1, window: 256},
		{partition: 4, offset: unplaced},
	}}
	encoded, err := json.Marshal(cursor)
	require.NoError(t, err)
	require.Equal(t, text, string(encoded))

	var decoded Cursor
	require.NoError(t, json.Unmarshal([]byte(text), &decoded))
	require.Equal(t, cursor, decoded)
	require.Error(t, json.Unmarshal([]byte(`{"places":[["3"]]}`), &decoded))
}
