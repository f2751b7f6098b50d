package jwtauth

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARedirectCannotDowngradeHTTPS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer plain.Close()
	mux := http.NewServeMux()
	mux.Handle("/plain", http.RedirectHandler(plain.URL, http.StatusFound))
	mux.Handle("/moved", http.RedirectHandler("/keys", http.StatusFound))
	mux.HandleFunc("/keys", func(http.ResponseWriter, *http.Request) {})
	provider := httptest.NewTLSServer(mux)
	defer provider.Close()
	original := http.DefaultTransport
	http.DefaultTransport = provider.Client().Transport
	defer func() { http.DefaultTransport = original }()

	_, err := fetch(provider.URL + "/moved")
	require.NoError(t, err)
	_, err = fetch(provider.URL + "/plain")
	require.ErrorContains(t, err, "plain HTTP")
}
