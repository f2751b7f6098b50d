package httpwire

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// ErrForeignPage is the refusal of a request that another site's page has made a browser send.
var ErrForeignPage = errors.New("the request comes from a web page of another site")

// Guard keeps web pages from using a port through their visitor's browser. A browser lends each page its place in the
// network, so a port that is private, or on loopback, is otherwise open to every site that its user visits.
type Guard struct {
	// Listen is the port's address, and Advertised is a host name that its operator has given it.
	Listen, Advertised string
	// ServesPages is set if the port has pages of its own. To other ports, every page is another site's.
	ServesPages bool
	// Origins are the other sites whose pages may use the port, in the form of ParseOrigin.
	Origins []string
}

// Check is CheckHost and CheckSite.
func (g Guard) Check(host string, header Header) error {
	if err := g.CheckHost(host); err != nil {
		return err
	}
	return g.CheckSite(host, header)
}

// CheckHost refuses another host's name on a loopback port. A site can point its own name at the loopback address, and
// the browser then takes the port for a part of that site. Browsers always send a host.
func (g Guard) CheckHost(host string) error {
	name := strings.ToLower(HostOf(host))
	switch {
	case !NamesLoopback(g.Listen), NamesLoopback(host), host == "":
	case strings.HasSuffix(name, ".localhost"): // no site can own these
	case g.Advertised != "" && strings.EqualFold(name, g.Advertised):
	default:
		return fmt.Errorf("this loopback port has no login, so it answers only to localhost, a loopback address or the "+
			"host that it advertises, and not to %.100q", name)
	}
	return nil
}

// CheckSite returns ErrForeignPage for a request of another site's page, whatever its method. Another port of the same
// host is another site too.
func (g Guard) CheckSite(host string, header Header) error {
	site := header.Get("Sec-Fetch-Site")
	origin := header.Get("Origin")
	if origin == "" && !g.ServesPages {
		// Browsers send Sec-Fetch-Site only over HTTPS and to loopback, and no Origin for an image. A port with pages
		// cannot go by this, because links to it have a Referer too.
		origin = header.Get("Referer")
	}
	allowed := false
	switch {
	case site == "none": // the user has entered the address
		allowed = true
	case slices.Contains(g.Origins, originOf(origin)):
		allowed = true
	case site != "":
		allowed = g.ServesPages && site == "same-origin" // a proxy may have changed the host, so it is not compared
	case origin == "":
		allowed = true
	case g.ServesPages || isLibraryHandshake(header):
		allowed = isOriginOf(origin, host)
	}
	if !allowed {
		return ErrForeignPage
	}
	return nil
}

// isLibraryHandshake reports whether a program other than a browser opens a WebSocket. Many, such as Paho, send the
// server's own address as their origin. A page cannot set either of these headers.
func isLibraryHandshake(header Header) bool {
	browser := strings.HasPrefix(header.Get("User-Agent"), "Mozilla/")
	return strings.EqualFold(header.Get("Upgrade"), "websocket") && !browser
}

func isOriginOf(origin, host string) bool {
	scheme, _, _ := strings.Cut(origin, "://")
	own := originOf(scheme + "://" + host)
	return own != "" && own == originOf(origin)
}

// originOf returns the origin of a URL as a browser writes it, or "" if it has none.
func originOf(address string) string {
	u, err := url.Parse(strings.ToLower(address))
	if err != nil || u.Scheme == "" || u.Host == "" {
		return ""
	}
	switch u.Scheme {
	case "http":
		u.Host = strings.TrimSuffix(u.Host, ":80")
	case "https":
		u.Host = strings.TrimSuffix(u.Host, ":443")
	}
	return u.Scheme + "://" + u.Host
}

// ParseOrigin checks an origin that an operator has written, and returns it as a browser sends it.
func ParseOrigin(text string) (string, error) {
	text = strings.TrimSuffix(strings.TrimSpace(text), "/")
	_, authority, _ := strings.Cut(text, "://")
	origin := originOf(text)
	if origin == "" || strings.ContainsAny(authority, "/?#@*") {
		return "", errors.New("expected a scheme and a host without a path or wildcards, such as " +
			"https://app.example.com or http://localhost:3000")
	}
	return origin, nil
}

// NamesLoopback reports whether a host, with or without a port, is localhost or a loopback address.
func NamesLoopback(address string) bool {
	name := HostOf(address)
	ip, err := netip.ParseAddr(name)
	return err == nil && ip.IsLoopback() || strings.EqualFold(name, "localhost")
}

// HostOf removes the port from an address, and the brackets from an IPv6 address.
func HostOf(address string) string { return (&url.URL{Host: address}).Hostname() }
