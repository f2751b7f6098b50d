package s3store_test

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"html"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	mockBucket = "weir--use1-az4--x-s3"
	mockRegion = "us-east-1"
	mockKey    = "test-key"
	mockSecret = "test-secret"
)

// directoryMock is a directory bucket as AWS documents it. It checks signatures and checksums.
type directoryMock struct {
	mu       sync.Mutex
	objects  map[string][]byte
	sessions map[string]time.Time // expiry by token; the token is also the access key
	created  int
	lifetime time.Duration
	skew     time.Duration // of its clock
	denied   bool          // CreateSession is
	hold     chan struct{} // unless nil, CreateSession waits for it
	hosts    map[string]bool
	pageSize int // of listings; at 0, every listing of more than a few keys has several pages
	listed   int // requests for a page

	// Unless failCode is empty, the next request fails with it.
	failStatus int
	failCode   string
}

func (m *directoryMock) change(fn func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fn()
}

func (m *directoryMock) sessionsCreated() (n int) {
	m.change(func() { n = m.created })
	return n
}

func (m *directoryMock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var hold chan struct{}
	m.change(func() { hold = m.hold })
	if r.URL.Query().Has("session") && hold != nil {
		<-hold
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hosts[r.Host] = true
	w.Header().Set("Date", time.Now().Add(m.skew).UTC().Format(http.TimeFormat))
	status, code := http.StatusBadRequest, "IncompleteBody"
	if err == nil {
		status, code = m.serve(w, r, body)
	}
	if code != "" {
		answer(status, code)(w, r)
	}
}

// serve returns the error to send, unless it has responded.
func (m *directoryMock) serve(w http.ResponseWriter, r *http.Request, body []byte) (status int, code string) {
	key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+mockBucket), "/")
	code = m.failCode
	if code != "" {
		m.failCode = ""
		return m.failStatus, code
	}
	if r.URL.Query().Has("session") {
		return m.createSession(w, r)
	}
	token := r.Header.Get("X-Amz-S3session-Token")
	switch {
	case !signedBy(r, token, token+"-secret") || r.Header.Get("X-Amz-Security-Token") != "":
		return http.StatusForbidden, "AccessDenied"
	case time.Now().After(m.sessions[token]):
		return http.StatusBadRequest, "ExpiredToken"
	case r.Header.Get("Content-Md5") != "": // stricter than the reference, which allows it on DeleteObjects
		return http.StatusNotImplemented, "NotImplemented"
	case r.Method == http.MethodPut:
		return m.put(w, r, key, body)
	case r.Method == http.MethodPost:
		return m.deleteBatch(w, r, body)
	case r.Method == http.MethodDelete:
		delete(m.objects, key)
		w.WriteHeader(http.StatusNoContent)
		return 0, ""
	case key == "":
		return m.list(w, r)
	case m.objects[key] == nil:
		return http.StatusNotFound, "NoSuchKey"
	case len(m.objects[key]) == 0 && r.Header.Get("Range") != "":
		return http.StatusRequestedRangeNotSatisfiable, "InvalidRange"
	}
	w.Header().Set("ETag", `"not-an-md5"`)
	http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(m.objects[key]))
	return 0, ""
}

func (m *directoryMock) createSession(w http.ResponseWriter, r *http.Request) (status int, code string) {
	if m.denied || !signedBy(r, mockKey, mockSecret) {
		return http.StatusForbidden, "AccessDenied"
	}
	m.created++
	token := fmt.Sprint("session", m.created)
	m.sessions[token] = time.Now().Add(m.lifetime)
	_, _ = fmt.Fprintf(w, `<CreateSessionResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Credentials>`+
		`<SessionToken>%s</SessionToken><SecretAccessKey>%[1]s-secret</SecretAccessKey><AccessKeyId>%[1]s</AccessKeyId>`+
		`<Expiration>%s</Expiration></Credentials></CreateSessionResult>`,
		token, m.sessions[token].Add(m.skew).UTC().Format(time.RFC3339))
	return 0, ""
}

func (m *directoryMock) put(w http.ResponseWriter, r *http.Request, key string, body []byte) (status int, code string) {
	checksum := r.Header.Get("X-Amz-Checksum-Crc32c")
	switch {
	case len(body) > 0 && checksum != crc32cOf(body):
		return http.StatusBadRequest, "BadDigest"
	case r.Header.Get("If-None-Match") == "*" && m.objects[key] != nil:
		return http.StatusPreconditionFailed, "PreconditionFailed"
	}
	m.objects[key] = append([]byte{}, body...)
	w.Header().Set("ETag", `"not-an-md5"`)
	return 0, ""
}

func crc32cOf(content []byte) string {
	sum := crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli))
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

func (m *directoryMock) deleteBatch(w http.ResponseWriter, r *http.Request, body []byte) (status int, code string) {
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	if xml.Unmarshal(body, &request) != nil || r.Header.Get("X-Amz-Checksum-Crc32c") != crc32cOf(body) {
		return http.StatusBadRequest, "InvalidRequest"
	}
	var deleted strings.Builder
	for _, key := range request.Keys {
		delete(m.objects, key)
		fmt.Fprintf(&deleted, "<Deleted><Key>%s</Key></Deleted>", key)
	}
	_, _ = fmt.Fprintf(w, "<DeleteResult>%s</DeleteResult>", &deleted)
	return 0, ""
}

// list orders keys by their hashes.
func (m *directoryMock) list(w http.ResponseWriter, r *http.Request) (status int, code string) {
	q := r.URL.Query()
	prefix := q.Get("prefix")
	if q.Get("list-type") != "2" || q.Has("start-after") || q.Has("delimiter") && q.Get("delimiter") != "/" ||
		prefix != "" && !strings.HasSuffix(prefix, "/") {
		return http.StatusBadRequest, "InvalidArgument"
	}
	byHash := map[string]string{}
	for key := range m.objects {
		if hash := hashOf(key); strings.HasPrefix(key, prefix) && hash > q.Get("continuation-token") {
			byHash[hash] = key
		}
	}
	hashes := slices.Sorted(maps.Keys(byHash))
	size := cmp.Or(m.pageSize, max(7, len(m.objects)/3))
	m.listed++
	var page strings.Builder
	for _, hash := range hashes[:min(len(hashes), size)] {
		key := byHash[hash]
		fmt.Fprintf(&page, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", html.EscapeString(key), len(m.objects[key]))
	}
	if len(hashes) > size {
		fmt.Fprintf(&page, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>",
			hashes[size-1])
	}
	_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", &page)
	return 0, ""
}

func hashOf(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=([^/]+)/(\d+/` + mockRegion +
	`/s3express/aws4_request), ?SignedHeaders=([^,]+), ?Signature=(\w+)$`)

// signedBy verifies a version 4 signature for the service s3express, which must cover every x-amz header.
func signedBy(r *http.Request, key, secret string) bool {
	match := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if match == nil || match[1] != key {
		return false
	}
	scope, signed := match[2], strings.Split(match[3], ";")
	header := r.Header.Clone()
	header.Set("Host", r.Host)
	for name := range header {
		if strings.HasPrefix(name, "X-Amz-") && !slices.Contains(signed, strings.ToLower(name)) {
			return false
		}
	}
	lines := []string{r.Method, r.URL.EscapedPath(), strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for _, name := range signed {
		lines = append(lines, name+":"+strings.Join(header.Values(name), ","))
	}
	lines = append(lines, "", match[3], header.Get("X-Amz-Content-Sha256"))
	text := strings.Join([]string{"AWS4-HMAC-SHA256", header.Get("X-Amz-Date"), scope, hashOf(strings.Join(lines, "\n"))},
		"\n")
	sum := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	return hex.EncodeToString(sum) == match[4]
}
