package userapi

import (
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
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
		if u, err := url.Parse(page); err != nil || u.Host != "" && !namesLoopback(u.Host) {
			return false
		}
	}
	return r.ProtoAtLeast(1, 1) && isLoopback(hostOf(r.RemoteAddr)) && namesLoopback(r.Host)
}

func namesLoopback(addr string) bool {
	return isLoopback(hostOf(addr)) || strings.EqualFold(hostOf(addr), "localhost")
}

func hostOf(addr string) string {
	if name, _, err := net.SplitHostPort(addr); err == nil {
		return name
	}
	return strings.Trim(addr, "[]")
}

func isLoopback(name string) bool {
	ip, err := netip.ParseAddr(name)
	return err == nil && ip.IsLoopback()
}

// checkOrigin refuses what another site's page has sent. Another port of the same host is another site too.
func checkOrigin(r *http.Request) error {
	site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
	_, originHost, _ := strings.Cut(origin, "://")
	switch {
	case site == "same-origin", site == "none": // a proxy may have changed the Host header
	case site != "", origin != "" && originHost != r.Host:
		return refuse(http.StatusForbidden, "the request comes from another site; open the console itself")
	}
	// Require JSON, because a browser sends that type to another origin only after a CORS preflight request.
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if r.Method == http.MethodPost && mediaType != "application/json" {
		return refuse(http.StatusUnsupportedMediaType, "send the body with Content-Type: application/json")
	}
	return nil
}
