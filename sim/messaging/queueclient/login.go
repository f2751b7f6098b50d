package queueclient

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/httpwire"
)

const compactDate = "20060102T150405Z"

// Login is a user's password and access key.
type Login struct {
	User, Password string
	KeyID, Secret  string
	// Wall dates the signatures. It is the true time, because no checker allows for a wrong clock on a client's machine.
	Wall func() time.Time

	knownAt []string // the addresses that have accepted the password
}

// accepted notes a login with the password. A broker may lag behind the one that has stored it, and so refuse it until
// then.
func (l *Login) accepted(addr string) {
	if l.mayBeUnknownAt(addr) {
		l.knownAt = append(l.knownAt, addr)
	}
}

func (l *Login) mayBeUnknownAt(addr string) bool {
	return l != nil && !slices.Contains(l.knownAt, addr)
}

// LoginPort returns the port of the listener that requires a login, given that of the protocol's open one.
func LoginPort(open string) string { return "1" + open }

func (l *Login) port(open string) string {
	if l == nil {
		return open
	}
	return LoginPort(open)
}

// grpcHeader identifies a RocketMQ client, and signs its call if it has a login.
func (c *Client) grpcHeader() map[string]string {
	header := map[string]string{"X-Mq-Client-Id": "sim"}
	if l := c.Login; l != nil {
		date := l.Wall().UTC().Format(compactDate)
		header["X-Mq-Date-Time"] = date
		header["Authorization"] = fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X",
			l.KeyID, mac(sha1.New, l.Secret, date))
	}
	return header
}

// sign signs an SQS or MNS request, if the client has a login.
func (c *Client) sign(port string, req *httpwire.Request, body []byte) {
	l := c.Login
	if l == nil {
		return
	}
	if port == SQSPort {
		l.SignAWS(req, body)
		return
	}
	now := l.Wall().UTC()
	req.Header.Set("Date", now.Format("Mon, 02 Jan 2006 15:04:05 GMT"))
	if c.oneIn(2) {
		l.signMNS(req)
	} else {
		l.signMNSV4(now, req)
	}
}

// SignAWS signs a request with AWS Signature Version 4.
func (l *Login) SignAWS(req *httpwire.Request, body []byte) {
	now := l.Wall().UTC()
	const scheme, signed = "AWS4-HMAC-SHA256", "host;x-amz-date;x-amz-target"
	req.Header.Set("X-Amz-Date", now.Format(compactDate))
	canonical := fmt.Sprintf("%s\n/\n\nhost:%s\n%s\n%s\n%x",
		req.Method, req.Host, headerLines(req.Header, "X-Amz-"), signed, sha256.Sum256(body))
	scope := now.Format("20060102") + "/us-east-1/sqs/aws4_request"
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(canonical)))
	req.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		scheme, l.KeyID, scope, signed, signScoped(scheme, "AWS4"+l.Secret, now, scope, digest)))
}

func (l *Login) signMNS(req *httpwire.Request) {
	text := strings.Join([]string{
		req.Method, req.Header.Get("Content-Md5"), req.Header.Get("Content-Type"), req.Header.Get("Date"),
		headerLines(req.Header, "X-Mns-") + req.Target,
	}, "\n")
	signature := base64.StdEncoding.EncodeToString([]byte(mac(sha1.New, l.Secret, text)))
	req.Header.Set("Authorization", "MNS "+l.KeyID+":"+signature)
}

// signMNSV4 needs a target whose query is sorted, has names in lower case, and has nothing to escape.
func (l *Login) signMNSV4(now time.Time, req *httpwire.Request) {
	const scheme = "MNS4-HMAC-SHA256"
	path, query, _ := strings.Cut(req.Target, "?")
	canonical := strings.Join([]string{req.Method, path, query, headerLines(req.Header, "Content-", "X-Mns-"), ""}, "\n")
	scope := now.Format("20060102") + "/local/mns/aliyun_v4_request"
	req.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s,Signature=%x",
		scheme, l.KeyID, scope, signScoped(scheme, "aliyun_v4"+l.Secret, now, scope, canonical)))
}

// headerLines returns the canonical form of the headers that have one of the prefixes, which are sorted.
func headerLines(header httpwire.Header, prefixes ...string) (lines string) {
	for _, prefix := range prefixes {
		for _, name := range slices.Sorted(maps.Keys(header)) {
			if strings.HasPrefix(name, prefix) {
				lines += strings.ToLower(name) + ":" + header.Get(name) + "\n"
			}
		}
	}
	return lines
}

func signScoped(scheme, key string, now time.Time, scope, request string) string {
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(sha256.New, key, part)
	}
	return mac(sha256.New, key, strings.Join([]string{scheme, now.Format(compactDate), scope, request}, "\n"))
}

func mac(newHash func() hash.Hash, key, text string) string {
	m := hmac.New(newHash, []byte(key))
	m.Write([]byte(text))
	return string(m.Sum(nil))
}
