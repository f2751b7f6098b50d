package httpwire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestGuardRefusesOtherHostsOnLoopback(t *testing.T) {
	for host, allowed := range map[string]bool{
		"127.0.0.1:1": true, "127.0.22.1": true, "[::1]:1": true, "LOCALHOST:1": true, "sqs.localhost:1": true, "": true,
		"Weir.Test:1": true, "news.example:1": false, "localhost.example": false, "127.0.0.1.example:1": false,
		"notlocalhost:1": false, "0.0.0.0:1": false, "192.0.2.1": false, "weir.test.example": false,
	} {
		for _, listen := range []string{"127.0.0.1:1", "localhost:1", "[::1]:1"} {
			err := Guard{Listen: listen, Advertised: "weir.test"}.Check(host, nil)
			assert.Equal(t, allowed, err == nil, "%s on %s", host, listen)
		}
		assert.NoError(t, Guard{Listen: ":1"}.Check(host, nil), "a port on a network has names of its own")
	}
}

func TestGuardRefusesOtherSites(t *testing.T) {
	const webSocket, browser = "Upgrade=websocket ", "User-Agent=Mozilla/5.0 "
	for _, test := range []struct {
		headers           string
		byAPI, byItsPages bool // whether a port without pages, and one with pages, allows it
	}{
		{"", true, true},
		{"Sec-Fetch-Mode=cors", true, true}, // the fetch of Node.js
		{"Sec-Fetch-Site=none", true, true},
		{"Sec-Fetch-Site=same-origin Origin=https://proxy.example", false, true},
		{"Sec-Fetch-Site=same-site", false, false},
		{"Sec-Fetch-Site=cross-site", false, false},
		{"Origin=http://weir.test", false, true},
		{"Origin=http://weir.test:8080", false, false},
		{"Origin=http://news.example Authorization=any", false, false},
		{"Origin=null", false, false},
		{"Referer=http://news.example/today", false, true},
		{webSocket, true, true},
		{webSocket + "Origin=http://weir.test:80", true, true},
		{webSocket + "Origin=http://news.example", false, false},
		{webSocket + browser + "Origin=http://weir.test", false, true},
		{webSocket + browser + "Origin=https://app.example Sec-Fetch-Site=cross-site", true, true},
		{webSocket + browser + "Origin=http://app.example", false, false},
		{webSocket + browser + "Origin=https://app.example.news.example", false, false},
	} {
		header := Header{}
		for field := range strings.FieldsSeq(test.headers) {
			name, value, _ := strings.Cut(field, "=")
			header.Set(name, value)
		}
		guard := Guard{Listen: ":80", Origins: []string{"https://app.example"}}
		assert.Equal(t, test.byAPI, guard.Check("weir.test", header) == nil, test.headers)
		guard.ServesPages = true
		assert.Equal(t, test.byItsPages, guard.Check("weir.test", header) == nil, "with pages: %s", test.headers)
	}
}

func TestParseOrigin(t *testing.T) {
	for text, want := range map[string]string{
		"https://App.Example:443/": "https://app.example", " http://localhost:3000": "http://localhost:3000",
		"http://[::1]:80": "http://[::1]", "capacitor://localhost": "capacitor://localhost",
		"": "", "*": "", "null": "", "app.example": "", "localhost:3000": "", "https://*.example": "",
		"https://app.example/page": "", "https://user@app.example": "",
	} {
		origin, err := ParseOrigin(text)
		assert.Equal(t, want, origin, text)
		assert.Equal(t, want == "", err != nil, text)
	}
}
