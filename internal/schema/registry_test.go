package schema

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/schema/schematest"
)

const password = "hunter2-secret"

func secret() string { return password }

func withID(id uint32) []byte { return binary.BigEndian.AppendUint32([]byte{0}, id) }

func TestOpenRefusesWithoutRepeatingTheURL(t *testing.T) {
	for _, c := range []struct {
		cfg    Config
		reason string
	}{
		{Config{URLs: ","}, "expected a URL"},
		{Config{URLs: "127.0.0.1:8081"}, "expected a URL"},
		{Config{URLs: "https://127.0.0.1?token=" + password}, "expected a URL"},
		{Config{URLs: "https://127.0.0.1,https://u:" + password + "@127.0.0.1"}, "must not hold a login"},
		{Config{URLs: "https://u:%/" + password + "@127.0.0.1"}, "must not hold a login"},
		{Config{URLs: "http://registry.invalid", Secret: secret}, "unencrypted"},
		{Config{URLs: "http://127.0.0.1", TLS: &tls.Config{}}, "https://"},
	} {
		_, err := Open(c.cfg)
		require.ErrorContains(t, err, c.reason, c.cfg.URLs)
		require.NotContains(t, err.Error(), password)
	}
}

func TestLoginsAndInstances(t *testing.T) {
	down := schematest.Start(t)
	down.Close()
	for user, want := range map[string]string{"": "Bearer " + password, "u": "Basic dTpodW50ZXIyLXNlY3JldA=="} {
		server := schematest.Start(t)
		r, err := Open(Config{URLs: down.URL + "," + server.URL + "/", User: user, Secret: secret, FieldBytesMax: 1000})
		require.NoError(t, err)
		require.NoError(t, r.Decode(t.Context(), server.Sample("avro").Value, nil).Err)
		requests := server.Requests()
		require.Len(t, requests, 2)
		require.Equal(t, want, requests[0].Header.Get("Authorization"))
		require.Equal(t, "deleted=true", requests[1].URL.RawQuery, "a reference may have been deleted")
	}
}

func TestFailuresOfTheRegistry(t *testing.T) {
	elsewhere := schematest.Start(t)
	echo := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "you sent "+password, status) }
	}
	body := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, text) }
	}
	for _, c := range []struct {
		handler     http.HandlerFunc
		reason      string
		unavailable bool
	}{
		{echo(http.StatusUnauthorized), "the login is missing or wrong", true},
		{echo(http.StatusForbidden), "does not let this login read it", false},
		{echo(http.StatusNotFound), "HTTP status 404", true},
		{echo(http.StatusBadGateway), "HTTP status 502", true},
		{body("<html>"), "check --schema-registry", true},
		{body(strings.Repeat(" ", responseBytesMax+1)), "exceeds the limit", false},
		{http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect).ServeHTTP, "HTTP status 307", true},
		{
			func(w http.ResponseWriter, req *http.Request) { // references without end
				_, _ = fmt.Fprintf(w, `{"schema":"\"int\"","references":[{"name":"%s+","subject":"%[1]s+","version":1}]}`,
					strings.Split(req.URL.Path, "/")[2])
			}, "200 references", false,
		},
	} {
		server := schematest.Start(t)
		server.Override(c.handler)
		r, err := Open(Config{URLs: server.URL, User: "u", Secret: secret})
		require.NoError(t, err)
		decoded := r.Decode(t.Context(), withID(1), nil)
		assert.Contains(t, decoded.Error, c.reason)
		assert.NotContains(t, decoded.Error, password)
		assert.Equal(t, c.unavailable, strings.Contains(decoded.Error, ErrUnavailable.Error()), c.reason)
	}
	require.Empty(t, elsewhere.Requests())
}

func TestAFailureStandsForAWhileAndSparesCachedSchemas(t *testing.T) {
	r, server := start(t)
	now := time.Now()
	r.cache.now = func() time.Time { return now }
	cached, other := server.Sample("avro-string").Value, server.Sample("json").Value
	for range 3 {
		require.NoError(t, r.Decode(t.Context(), cached, nil).Err)
		require.ErrorIs(t, r.Decode(t.Context(), withID(999), nil).Err, ErrNotFound)
	}
	require.Len(t, server.Requests(), 2)

	server.Override(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	for id := range uint32(50) {
		require.ErrorIs(t, r.Decode(t.Context(), withID(100+id), nil).Err, ErrUnavailable)
	}
	require.NoError(t, r.Decode(t.Context(), cached, nil).Err)
	require.Len(t, server.Requests(), 3)

	server.Override(nil)
	now = now.Add(retryAfter)
	require.NoError(t, r.Decode(t.Context(), other, nil).Err)
	require.ErrorIs(t, r.Decode(t.Context(), withID(999), nil).Err, ErrNotFound)
	require.Len(t, server.Requests(), 5)
}

func TestASlowLookupOutlastsItsCallerAndIsShared(t *testing.T) {
	r, server := start(t)
	impatient, giveUp := context.WithCancel(t.Context())
	release := make(chan struct{})
	server.Override(func(w http.ResponseWriter, _ *http.Request) {
		giveUp()
		<-release
		_, _ = fmt.Fprint(w, `{"schema":"\"null\""}`)
	})
	require.ErrorIs(t, r.Decode(impatient, withID(1), nil).Err, errOutOfTime)
	var waiting sync.WaitGroup
	for range 4 {
		waiting.Go(func() { assert.Equal(t, "null", string(r.Decode(t.Context(), withID(1), nil).JSON)) })
	}
	close(release)
	waiting.Wait()
	require.Len(t, server.Requests(), 1)
}

func TestTheCacheIsBounded(t *testing.T) {
	for bytes, kept := range map[int]int{0: cacheEntriesMax, textBytesMax: 2} {
		c := newCache()
		for id := range 2 * cacheEntriesMax {
			c.add(identity{number: id}, entry{bytes: bytes})
		}
		require.Equal(t, kept, c.entries.Len())
		require.Equal(t, kept*bytes, c.bytes)
	}
}
