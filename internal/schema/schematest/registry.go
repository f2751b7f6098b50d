package schematest

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

//go:embed samples.json
var samplesJSON []byte

// Sample is a value that a serializer has written with the subject of Topic.
type Sample struct {
	Topic         string
	Value, Header []byte
	JSON          string
	Message       string // of Protobuf
}

// Registry is an HTTP server on a loopback address.
type Registry struct {
	*httptest.Server
	Samples []Sample

	mu       sync.Mutex
	schemas  []sr.SubjectSchema
	override http.HandlerFunc
	requests []*http.Request
}

// Start returns a registry that has the schemas of its samples.
func Start(t testing.TB) *Registry {
	r := Unstarted(t)
	r.Start()
	return r
}

// Unstarted is like Start, but leaves it to the caller to start the server.
func Unstarted(t testing.TB) *Registry {
	var file struct {
		Schemas []sr.SubjectSchema
		Records []Sample
	}
	require.NoError(t, json.Unmarshal(samplesJSON, &file))
	r := &Registry{Samples: file.Records, schemas: file.Schemas}
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(r.serve))
	t.Cleanup(r.Close)
	return r
}

// Sample returns the sample of a topic, which must exist.
func (r *Registry) Sample(topic string) Sample {
	return r.Samples[slices.IndexFunc(r.Samples, func(s Sample) bool { return s.Topic == topic })]
}

// Add adds a version to a subject, and returns the prefix that names its id.
func (r *Registry) Add(subject string, schema sr.Schema) (prefix string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	added := sr.SubjectSchema{Subject: subject, Version: 1, Schema: schema}
	for _, s := range r.schemas {
		added.ID = max(added.ID, s.ID+1)
		if s.Subject == subject {
			added.Version++
		}
	}
	r.schemas = append(r.schemas, added)
	header, _ := new(sr.ConfluentHeader).AppendEncode(nil, added.ID, nil) // it never fails
	return string(header)
}

// Override lets a handler answer all requests, or with nil the registry again.
func (r *Registry) Override(handler http.HandlerFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.override = handler
}

// Requests returns the requests so far.
func (r *Registry) Requests() []*http.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}

func (r *Registry) serve(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	r.requests = append(r.requests, req)
	schemas, override := r.schemas, r.override
	r.mu.Unlock()
	if override != nil {
		override(w, req)
		return
	}
	for _, s := range slices.Backward(schemas) {
		versions := "/subjects/" + s.Subject + "/versions/"
		paths := []string{
			fmt.Sprint("/schemas/ids/", s.ID), "/schemas/guids/" + s.GUID, fmt.Sprint(versions, s.Version), versions + "latest",
		}
		if slices.Contains(paths, req.URL.Path) {
			_ = json.NewEncoder(w).Encode(s) // it fails only if the client has gone
			return
		}
	}
	http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
}
