package thanosstore

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

const (
	ossKey       = "access_key_id: a, access_key_secret: SECRET"
	roleResponse = `{"Code":"Success","AccessKeyId":"STS.a","AccessKeySecret":"SECRET","SecurityToken":"token",` +
		`"Expiration":"2100-01-01T00:00:00Z"}`
)

func ossFile(t *testing.T, url, settings string) *storefile.File {
	file, err := storefile.Parse(
		[]byte("type: ALIYUNOSS\nconfig: {bucket: bucket, endpoint: '" + url + "', " + settings + "}"))
	require.NoError(t, err)
	return file
}

func ossWith(t *testing.T, url, settings string) *Store {
	s, err := Open(ossFile(t, url, "region: cn-beijing, "+settings))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// roleAt returns the settings of a role whose metadata service is a loopback mock.
func roleAt(t *testing.T, service http.HandlerFunc) string {
	return "ram_role: weir, metadata_endpoint: '" + serve(t, service) + "/'"
}

// serveSTSBucket serves a bucket that expects the credentials of roleResponse.
func serveSTSBucket(t *testing.T) string {
	m := newMockBucket()
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		assert.Contains(t, r.Header.Get("Authorization"), "Credential=STS.a/")
		assert.Equal(t, "token", r.Header.Get("X-Oss-Security-Token"))
		m.serveOSS(w, r)
	})
}

func requireUsable(t *testing.T, s *Store) {
	for _, operation := range operations {
		require.NoError(t, operation(nil, s))
	}
}

func TestPermanentOSSErrorsNameTheSettingToChange(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
		denied     bool
	}{
		{400, "<Code>PublicEndpointForbidden</Code>", "endpoint: oss-cn-beijing-internal.aliyuncs.com", false},
		{403, "<Code>PublicEndpointForbidden</Code>", "use_cname: true", false},
		{400, "<Code>InvalidArgument</Code>", "check bucket, endpoint and region", false},
		{403, "<Code>SecurityTokenExpired</Code>", "cannot renew security_token", true},
		{403, "<Code>AccessDenied</Code><Endpoint>elsewhere</Endpoint>", "region of elsewhere", true},
	} {
		body := "<Error>" + c.body + "</Error>"
		s := ossWith(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("X-Oss-Err", base64.StdEncoding.EncodeToString([]byte(body))) // for HEAD
			respond(w, c.status, "%s", body)
		}), ossKey+", security_token: token")
		for _, operation := range operations {
			err := operation(nil, s)
			require.ErrorContains(t, err, c.want)
			require.ErrorIs(t, err, objectstore.ErrTerminal)
			require.Equal(t, c.denied, errors.Is(err, objectstore.ErrDenied), err)
		}
	}
}

func TestOSSSendsAnSTSToken(t *testing.T) {
	requireUsable(t, ossWith(t, serveSTSBucket(t), "access_key_id: STS.a, access_key_secret: s, security_token: token"))
}

func TestACustomDomainStandsForTheOSSBucket(t *testing.T) {
	m := newMockBucket()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Regexp(t, `^localhost:\d+/k?$`, r.Host+r.URL.Path)
		r.URL.Path = "/bucket" + r.URL.Path
		m.serveOSS(w, r)
	}))
	defer server.Close()
	domain := strings.Replace(server.URL, "https://127.0.0.1", "localhost", 1)
	requireUsable(t, ossWith(t, domain, ossKey+", use_cname: true, http_config: {insecure_skip_verify: true}"))
}

func TestOSSSignsWithTheKeysOfARAMRole(t *testing.T) {
	for _, token := range []string{"hardened", ""} {
		var fetches atomic.Int32
		service := http.NewServeMux()
		if token != "" {
			service.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, r *http.Request) {
				assert.NotEmpty(t, r.Header.Get("X-aliyun-ecs-metadata-token-ttl-seconds"))
				respond(w, http.StatusOK, "%s", token)
			})
		}
		const route = "GET /latest/meta-data/ram/security-credentials/weir"
		service.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			fetches.Add(1)
			assert.Equal(t, token, r.Header.Get("X-aliyun-ecs-metadata-token"))
			respond(w, http.StatusOK, roleResponse)
		})
		requireUsable(t, ossWith(t, serveSTSBucket(t), roleAt(t, service.ServeHTTP)))
		require.EqualValues(t, 1, fetches.Load())
	}
}

func TestARAMRoleWithoutKeysSendsNothingAndSaysWhy(t *testing.T) {
	unused := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("unexpected request %s", r.URL) })
	for _, c := range []struct {
		status     int
		body, want string
		denied     bool
	}{
		{404, "", "attach the role", true},
		{307, "", "status 307", true},
		{200, `{"AccessKeySecret":"SECRET"}`, "has no credentials", true},
		{200, "SECRET", "has no credentials", true},
		{503, "", "status 503", false},
	} {
		s := ossWith(t, unused, roleAt(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", unused)
			respond(w, c.status, "%s", c.body)
		}))
		for _, operation := range operations {
			err := operation(nil, s)
			require.ErrorContains(t, err, c.want)
			require.NotContains(t, err.Error(), "SECRET")
			require.NotErrorIs(t, err, objectstore.ErrNotFound)
			require.Equal(t, c.denied, errors.Is(err, objectstore.ErrDenied), err)
		}
	}
}

func TestARAMRoleIsRenewedWithoutDelayingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued := make(chan string, 1) // the service hangs while this is empty
		role := &ramRole{fetch: func(ctx context.Context) (roleKeys, error) {
			select {
			case id := <-issued:
				return roleKeys{AccessKeyID: id, Expiration: time.Now().Add(time.Hour)}, nil
			case <-ctx.Done():
				return roleKeys{}, errors.New("no response")
			}
		}}
		signsWith := func(id string, minutes int) {
			for range minutes {
				start := time.Now()
				require.NoError(t, role.await(t.Context()))
				require.Zero(t, time.Since(start), "virtual time that the request waited")
				synctest.Wait()
				require.Equal(t, id, role.GetCredentials().GetAccessKeyID())
				time.Sleep(time.Minute)
			}
		}
		issued <- "first"
		signsWith("first", 1)
		issued <- "second"
		signsWith("first", 29)
		signsWith("second", 60)

		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, role.await(cancelled), context.Canceled)
		require.ErrorContains(t, role.await(t.Context()), "no response")
		time.Sleep(time.Second)
		issued <- "after the outage"
		signsWith("after the outage", 1)
	})
}

// Check opens nothing, so these addresses are only text.
func TestContradictoryOSSSettingsAreRefused(t *testing.T) {
	const service = ", metadata_endpoint: 'http://127.0.0.1'"
	for _, c := range []struct{ endpoint, settings, want string }{
		{"localhost", "security_token: SECRET", "or ram_role"},
		{"localhost", ossKey + `, security_token: "SECRET\n"`, "on one line"},
		{"localhost", ossKey + service, "only with ram_role"},
		{"localhost", ossKey + ", ram_role: weir" + service, "ram_role replaces"},
		{"localhost", "ram_role: 'acs:ram::1:role/weir'" + service, "not its ARN"},
		{"localhost", "ram_role: weir", "needs metadata_endpoint"},
		{"localhost", "ram_role: weir, metadata_endpoint: 'http://127.0.0.1/latest'", "without a path"},
		{"", "ram_role: weir" + service, "needs endpoint and bucket"},
		{"localhost", ossKey + ", use_cname: true", "the bucket's region"},
		{"127.0.0.1", ossKey + ", use_cname: true", "must be a domain"},
	} {
		_, err := Check(ossFile(t, c.endpoint, c.settings))
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "SECRET")
	}
}
