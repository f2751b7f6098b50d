package thanosstore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirmq/weir/objectstore"
)

// mockBucket is the in-memory bucket "bucket" behind mocks of the GCS, OSS and Azure listing APIs. The mocks check no
// signatures.
type mockBucket struct {
	mu      sync.Mutex
	objects map[string][]byte
	listed  int // keys sent in list responses
}

func newMockBucket() *mockBucket { return &mockBucket{objects: map[string][]byte{}} }

func (m *mockBucket) put(key string, content []byte, ifAbsent bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, exists := m.objects[key]; exists && ifAbsent {
		return false
	}
	m.objects[key] = content
	return true
}

// access returns an object, and deletes it for a DELETE request.
func (m *mockBucket) access(r *http.Request, key string) ([]byte, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	content, exists := m.objects[key]
	if r.Method == http.MethodDelete {
		delete(m.objects, key)
	}
	return content, exists
}

// page lists from the key from, inclusive, and returns the first key of the next page.
func (m *mockBucket) page(prefix, from, limit string) (page []objectstore.Info, next string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		if key < from || !strings.HasPrefix(key, prefix) {
			continue
		}
		if strconv.Itoa(len(page)) == limit || len(page) == 700 { // services may return short pages
			return page, key
		}
		page = append(page, objectstore.Info{Key: key, Size: int64(len(m.objects[key]))})
		m.listed++
	}
	return page, ""
}

func respond(w http.ResponseWriter, status int, format string, args ...any) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, format, args...)
}

func serveObject(w http.ResponseWriter, r *http.Request, content []byte) {
	var first int
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &first); err == nil && first >= len(content) {
		respond(w, http.StatusRequestedRangeNotSatisfiable, "<Error><Code>InvalidRange</Code></Error>")
		return
	}
	http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(content))
}

func (m *mockBucket) serveGCS(w http.ResponseWriter, r *http.Request) {
	const api = "/storage/v1/b/bucket/o"
	q := r.URL.Query()
	key, isJSON := strings.CutPrefix(r.URL.Path, api+"/")
	content, exists := m.access(r, strings.TrimPrefix(key, "/bucket/"))
	switch {
	case r.URL.Path == "/upload"+api:
		m.uploadGCS(w, r)
	case r.URL.Path == api:
		page, next := m.page(q.Get("prefix"), max(q.Get("startOffset"), q.Get("pageToken")), q.Get("maxResults"))
		var items []string
		for _, info := range page {
			items = append(items, fmt.Sprintf(`{"name":%q,"size":"%d"}`, info.Key, info.Size))
		}
		respond(w, http.StatusOK, `{"nextPageToken":%q,"items":[%s]}`, next, strings.Join(items, ","))
	case !exists:
		respond(w, http.StatusNotFound, `{"error":{"code":404,"message":"No such object"}}`)
	case isJSON:
		respond(w, http.StatusOK, `{"size":"%d"}`, len(content))
	default:
		serveObject(w, r, content)
	}
}

func (m *mockBucket) uploadGCS(w http.ResponseWriter, r *http.Request) {
	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	reader := multipart.NewReader(r.Body, params["boundary"])
	var parts [2][]byte
	for i := range parts {
		part, err := reader.NextPart()
		if err == nil {
			parts[i], err = io.ReadAll(part)
		}
		if err != nil {
			respond(w, http.StatusBadRequest, "%v", err)
			return
		}
	}
	var attrs struct {
		Name   string
		CRC32C []byte
	}
	sum := crc32.Checksum(parts[1], crc32.MakeTable(crc32.Castagnoli))
	if err := json.Unmarshal(parts[0], &attrs); err != nil {
		respond(w, http.StatusBadRequest, "%v", err)
	} else if attrs.CRC32C != nil && binary.BigEndian.Uint32(attrs.CRC32C) != sum {
		respond(w, http.StatusBadRequest, "CRC32C mismatch")
	} else if m.put(attrs.Name, parts[1], r.URL.Query().Get("ifGenerationMatch") == "0") {
		respond(w, http.StatusOK, "{}")
	} else {
		respond(w, http.StatusPreconditionFailed, `{"error":{"code":412,"message":"conditionNotMet"}}`)
	}
}

func (m *mockBucket) serveOSS(w http.ResponseWriter, r *http.Request) {
	q, key := r.URL.Query(), strings.TrimPrefix(r.URL.Path, "/bucket/")
	content, exists := m.access(r, key)
	switch {
	case key == "":
		page, next := m.page(q.Get("prefix"), q.Get("marker")+"\x00", q.Get("max-keys"))
		var items []byte
		var last string
		for _, info := range page {
			last = url.QueryEscape(info.Key)
			items = fmt.Appendf(items, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", last, info.Size)
		}
		respond(w, http.StatusOK, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextMarker>%s</NextMarker>"+
			"%s</ListBucketResult>", next != "", last, items)
	case r.Method == http.MethodPut:
		if body, err := io.ReadAll(r.Body); err != nil {
			respond(w, http.StatusBadRequest, "<Error><Code>IncompleteBody</Code></Error>")
		} else if sum := md5.Sum(body); r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
			respond(w, http.StatusBadRequest, "<Error><Code>InvalidDigest</Code></Error>")
		} else if !m.put(key, body, r.Header.Get("X-Oss-Forbid-Overwrite") == "true") {
			respond(w, http.StatusConflict, "<Error><Code>FileAlreadyExists</Code></Error>")
		}
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		respond(w, http.StatusNotFound, "<Error><Code>NoSuchKey</Code></Error>")
	default:
		if r.Header.Get("X-Oss-Range-Behavior") != "standard" {
			r.Header.Del("Range") // as OSS does for a range that passes the end
		}
		serveObject(w, r, content)
	}
}

// serveAzureList uses the next page's first key as the marker.
func (m *mockBucket) serveAzureList(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	page, next := m.page(q.Get("prefix"), max(q.Get("startFrom"), q.Get("marker")), q.Get("maxresults"))
	var items []byte
	for _, info := range page {
		items = fmt.Appendf(items,
			"<Blob><Name>%s</Name><Properties><Content-Length>%d</Content-Length></Properties></Blob>", info.Key, info.Size)
	}
	respond(w, http.StatusOK,
		"<EnumerationResults><Blobs>%s</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", items, next)
}
