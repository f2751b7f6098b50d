package clitest

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/stretchr/testify/require"
)

// HTTPText sends a GET request, and returns the response.
func HTTPText(t require.TestingT, url string) (status int, body string) {
	response, err := http.Get(url)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(data)
}

// HostileName would run a script or change a URL if the console did not escape it.
const HostileName = `<img src=x onerror="document.title='owned'"></script>&amp;/../?#%`

// GetConsole returns the response of a route of the console's API.
func GetConsole[T any](t require.TestingT, addr, route string) (v T) {
	resp, err := http.Get("http://" + addr + "/console/api/" + route)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s", body)
	require.NoError(t, json.Unmarshal(body, &v))
	return v
}
