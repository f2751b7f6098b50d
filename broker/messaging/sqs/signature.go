package sqs

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/internal/httpwire"
)

const (
	// skewMax is how far a request's date may be from the broker's clock, at AWS and at Alibaba alike.
	skewMax = 15 * time.Minute
	// failureDelay slows guessing.
	failureDelay = 100 * time.Millisecond

	awsScheme    = "AWS4-HMAC-SHA256"
	mnsScheme    = "MNS"
	mnsV4Scheme  = "MNS4-HMAC-SHA256"
	compactStamp = "20060102T150405Z"
)

// signature is what the Authorization header of a request claims.
type signature struct {
	keyID    string
	signedAt time.Time
	given    string
	// expected returns the signature that the holder of secret would have computed for the request.
	expected func(secret string, body []byte) string

	user, secret string // of keyID, once it has been looked up
}

// findSigner returns the request's signature, with the key that is to verify it.
func (k *call) findSigner() (*signature, error) {
	if k.Header.Get("Authorization") == "" {
		return nil, k.deny(codeUnsigned.errorf("this listener requires requests that are signed with an access key; " +
			"weir user key create makes one"))
	}
	s, err := k.proto.signature(k.Request)
	if err != nil {
		return nil, k.deny(err)
	}
	now := k.h.Wall()
	if now.Sub(s.signedAt).Abs() > skewMax {
		return nil, k.deny(codeExpired.errorf("Signature expired: it is dated %s, and the broker's time is %s; the "+
			"clocks may differ by %s", s.signedAt.UTC().Format(compactStamp), now.UTC().Format(compactStamp), skewMax))
	}
	s.user, s.secret, err = k.gateway.Access.Keys.Lookup(k.nc.Scope, s.keyID)
	if errors.Is(err, access.ErrNoCredential) {
		return nil, k.deny(codeUnknownKey.errorf("%.40q: %s", s.keyID, err))
	}
	return s, err
}

// logIn makes the signer the client, if there is a signature to verify.
func (k *call) logIn(s *signature) error {
	if s == nil {
		return nil
	}
	if !hmac.Equal([]byte(s.given), []byte(s.expected(s.secret, k.body))) {
		k.release()
		return k.deny(codeWrongSignature.errorf("the signature does not match access key %s; check the secret, and "+
			"that no proxy changes the Host header, the path or the body", s.keyID))
	}
	k.client = k.client.WithKey(s.user, s.keyID)
	k.loggedIn = true
	return nil
}

func (k *call) deny(reason error) error {
	k.nc.LogLoginFailure(reason)
	_ = k.h.Sleep(k.polls, failureDelay) // the request fails either way
	return reason
}

// scopedAuthorization is an Authorization header of the form that SigV4 introduced.
type scopedAuthorization struct {
	keyID     string
	scope     []string // date, region, service and terminator
	headers   string
	signature string
}

func parseScoped(header string) (a scopedAuthorization, ok bool) {
	_, parameters, _ := strings.Cut(header, " ")
	for parameter := range strings.SplitSeq(parameters, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(parameter), "="); name {
		case "Credential":
			parts := strings.Split(value, "/")
			a.keyID, a.scope = parts[0], parts[1:]
		case "SignedHeaders":
			a.headers = value
		case "Signature":
			a.signature = value
		}
	}
	return a, len(a.scope) == 4 && a.signature != ""
}

// check refuses a scope other than that of this service on the day of the signature.
func (a *scopedAuthorization) check(signedAt time.Time, service, terminator string) error {
	day := signedAt.UTC().Format("20060102")
	if a.scope[0] != day || a.scope[2] != service || a.scope[3] != terminator {
		return codeWrongSignature.errorf("the credential must be scoped to %s/REGION/%s/%s", day, service, terminator)
	}
	return nil
}

// sign returns the signature of a canonical request, or of its digest.
func (a *scopedAuthorization) sign(scheme, key string, signedAt time.Time, request string) string {
	text := scheme + "\n" + signedAt.UTC().Format(compactStamp) + "\n" + strings.Join(a.scope, "/") + "\n" + request
	sum := []byte(key)
	for _, part := range append(slices.Clip(a.scope), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	return hex.EncodeToString(sum)
}

// awsSignature parses AWS Signature Version 4.
func awsSignature(r *httpwire.Request) (*signature, error) {
	header := r.Header.Get("Authorization")
	a, ok := parseScoped(header)
	if !ok || !strings.HasPrefix(header, awsScheme+" ") {
		return nil, codeBadAuthorization.errorf(
			"the Authorization header must be %s with Credential, SignedHeaders and Signature", awsScheme)
	}
	signed := strings.Split(a.headers, ";")
	// Otherwise whoever sees a request could replay its body as another operation.
	unsignedTarget := r.Header.Get(targetHeader) != "" && !slices.Contains(signed, "x-amz-target")
	if unsignedTarget || !slices.Contains(signed, "host") {
		return nil, codeBadAuthorization.errorf("SignedHeaders must include host and x-amz-target")
	}
	if len(slices.Compact(slices.Sorted(slices.Values(signed)))) < len(signed) { // each repetition would cost memory
		return nil, codeBadAuthorization.errorf("SignedHeaders names a header twice")
	}
	signedAt, err := time.Parse(compactStamp, r.Header.Get("X-Amz-Date"))
	if err != nil {
		signedAt, err = time.Parse(time.RFC1123, r.Header.Get("Date"))
	}
	if err != nil {
		return nil, codeBadDate.errorf("the request needs an X-Amz-Date header such as 20260131T235959Z")
	}
	expected := func(secret string, body []byte) string {
		canonical := awsCanonical(r, signed) + "\n" + a.headers + "\n" + sha256Hex(body)
		return a.sign(awsScheme, "AWS4"+secret, signedAt, sha256Hex([]byte(canonical)))
	}
	return &signature{keyID: a.keyID, signedAt: signedAt, given: a.signature, expected: expected},
		a.check(signedAt, "sqs", "aws4_request")
}

// awsCanonical returns the canonical request up to the end of its headers.
func awsCanonical(r *httpwire.Request, signed []string) string {
	path, rawQuery, _ := strings.Cut(r.Target, "?")
	query, _ := url.ParseQuery(rawQuery) // parseForm refuses a malformed pair, and JSON ignores the query
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		for _, value := range slices.Sorted(slices.Values(query[name])) {
			pairs = append(pairs, escape(name)+"="+escape(value))
		}
	}
	var b strings.Builder
	b.WriteString(r.Method + "\n" + escapePath(path) + "\n" + strings.Join(pairs, "&") + "\n")
	for _, name := range signed {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		b.WriteString(name + ":" + strings.Join(strings.Fields(value), " ") + "\n")
	}
	return b.String()
}

// mnsSignature parses either signature of MNS. Both cover the body only through an optional Content-MD5.
func mnsSignature(r *httpwire.Request) (*signature, error) {
	date := r.Header.Get("Date")
	if date == "" {
		date = r.Header.Get("X-Mns-Date")
	}
	signedAt, err := time.Parse(time.RFC1123, date)
	if err != nil {
		return nil, codeBadDate.errorf("the request needs a Date header such as Sat, 31 Jan 2026 23:59:59 GMT")
	}
	header := r.Header.Get("Authorization")
	scheme, credential, _ := strings.Cut(header, " ")
	keyID, given, simple := strings.Cut(credential, ":")
	if scheme == mnsScheme && simple {
		return &signature{keyID: keyID, signedAt: signedAt, given: given, expected: func(secret string, _ []byte) string {
			mac := hmac.New(sha1.New, []byte(secret))
			mac.Write([]byte(r.Method + "\n" + r.Header.Get("Content-Md5") + "\n" + r.Header.Get("Content-Type") + "\n" +
				date + "\n" + mnsHeaders(r.Header) + r.Target))
			return base64.StdEncoding.EncodeToString(mac.Sum(nil))
		}}, nil
	}
	a, ok := parseScoped(header)
	if scheme != mnsV4Scheme || !ok {
		return nil, codeBadAuthorization.errorf("the Authorization header must be %s KEY_ID:SIGNATURE, or %s with "+
			"Credential and Signature", mnsScheme, mnsV4Scheme)
	}
	expected := func(secret string, _ []byte) string {
		return a.sign(mnsV4Scheme, "aliyun_v4"+secret, signedAt, mnsCanonical(r))
	}
	return &signature{keyID: a.keyID, signedAt: signedAt, given: a.signature, expected: expected},
		a.check(signedAt, "mns", "aliyun_v4_request")
}

// mnsHeaders returns the lines that an MNS signature covers, sorted: those of the x-mns- headers, and of the headers
// named in others. Those names must be in canonical form, such as Content-Type.
func mnsHeaders(header httpwire.Header, others ...string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if strings.HasPrefix(name, "X-Mns-") || slices.Contains(others, name) {
			b.WriteString(strings.ToLower(name) + ":" + header.Get(name) + "\n")
		}
	}
	return b.String()
}

func mnsCanonical(r *httpwire.Request) string {
	path, query := splitTarget(r.Target)
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		pairs = append(pairs, strings.TrimSuffix(escape(name)+"="+escape(query[name]), "="))
	}
	return r.Method + "\n" + escapePath(path) + "\n" + strings.Join(pairs, "&") + "\n" +
		mnsHeaders(r.Header, "Content-Md5", "Content-Type") + "\n"
}

// splitTarget returns the path and the query parameters, whose names MNS takes in any case. Signing and serving must
// agree on which of two values counts, so both use it.
func splitTarget(target string) (path string, query map[string]string) {
	path, rawQuery, _ := strings.Cut(target, "?")
	query = map[string]string{}
	for pair := range strings.FieldsFuncSeq(rawQuery, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(pair, "=")
		unescaped, err := url.QueryUnescape(value)
		if err == nil {
			value = unescaped
		}
		query[strings.ToLower(name)] = value
	}
	return path, query
}

// escape percent-encodes all but the unreserved characters of RFC 3986.
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

func escapePath(path string) string { return strings.ReplaceAll(escape(path), "%2F", "/") }

func sha256Hex(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
