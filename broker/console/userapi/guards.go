package userapi

import (
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/httpwire"
)

// forwardingHeaders, and those that begin with X-Forwarded, show that the peer is a proxy.
var forwardingHeaders = []string{
	"Forwarded", "Via", "X-Real-Ip", "X-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip", "X-Original-Forwarded-For",
	"X-Envoy-External-Address",
}

// isLocal reports whether the browser runs on this machine. The Host header must say so too, because a page of another
// site can make its own name resolve to a loopback address.
func isLocal(r *http.Request) bool {
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Forwarded") || slices.Contains(forwardingHeaders, name) {
			return false
		}
	}
	// By default nginx adds none of those headers and rewrites Host. It still gives itself away, by speaking HTTP/1.0 or
	// by passing on the page's address in Origin or Referer.
	for _, page := range []string{r.Header.Get("Origin"), r.Header.Get("Referer")} {
		if u, err := url.Parse(page); err != nil || u.Host != "" && !httpwire.NamesLoopback(u.Host) {
			return false
		}
	}
	return r.ProtoAtLeast(1, 1) && httpwire.NamesLoopback(r.RemoteAddr) && httpwire.NamesLoopback(r.Host)
}

// checkOrigin refuses what another site's page has sent.
func checkOrigin(r *http.Request) error {
	guard := httpwire.Guard{ServesPages: true}
	if err := guard.CheckSite(r.Host, httpwire.Header(r.Header)); err != nil {
		return refuse(http.StatusForbidden, "%v; open the console itself", err)
	}
	// Require JSON, because a browser sends that type to another origin only after a CORS preflight request.
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if r.Method == http.MethodPost && mediaType != "application/json" {
		return refuse(http.StatusUnsupportedMediaType, "send the body with Content-Type: application/json")
	}
	return nil
}
