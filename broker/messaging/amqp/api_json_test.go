package amqp

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAListingIsWrittenWhileItsRowsAreBuilt(t *testing.T) {
	binding := bindingDefinition{Source: "<x>", VHost: "/", Destination: "q", DestinationType: toQueue, Key: "a b"}
	var text strings.Builder
	var rows []object
	list := lazyList{200, func(i int) any {
		require.True(t, i < 100 || text.Len() > 0, "the first rows have left")
		rows = append(rows, binding.row())
		return bindingRow{&binding, binding.propertiesKey()}
	}}
	page := object{"items": list, "none": listOf([]int(nil)), "page": 1}
	w := bufio.NewWriter(&text)
	require.NoError(t, writeJSON(w, page))
	require.NoError(t, w.Flush())

	want, err := json.Marshal(object{"items": rows, "none": []int{}, "page": 1})
	require.NoError(t, err)
	require.JSONEq(t, string(want), text.String())
	require.Equal(t, text.Len(), jsonLength(page))
}
