package storecheck

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersioningPassesOnlyIfRulesRemoveWhatDeletesLeave(t *testing.T) {
	const (
		markers  = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
		versions = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"
		allBut   = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>" +
			"<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
		billed = "warning  Versioning   It is on, so the bucket keeps and bills"
		marked = "warning  Versioning   It is suspended, so each of weir's deletes leaves a delete marker"
	)
	for name, c := range map[string]struct{ state, filter, actions, want string }{
		"off":                        {"", "", "", "ok       Versioning   It is off."},
		"on":                         {"Enabled", "", "", billed},
		"on, only markers expire":    {"Enabled", "", markers, billed},
		"on, the last version stays": {"Enabled", "", markers + allBut, billed},
		"on, only versions expire":   {"Enabled", "", versions, "warning  Versioning   It is on, so each of weir's deletes"},
		"on, both expire":            {"Enabled", "", markers + versions, "ok       Versioning   It is on"},
		"suspended":                  {"Suspended", "", "", marked},
		"suspended, versions expire": {"Suspended", "", versions, marked},
		"suspended, another prefix":  {"Suspended", "<Prefix>other/</Prefix>", markers, marked},
		"suspended, markers expire":  {"Suspended", "", markers, "ok       Versioning   It is suspended"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			documents := lifecycleOf("Enabled", c.filter, c.actions)
			documents["versioning"] = "<VersioningConfiguration><Status>" + c.state + "</Status></VersioningConfiguration>"
			documents["versions"] = noVersions
			status, report := startBucket(t, withSettings(documents, nil)).check(t.Context())
			require.Equal(t, Passed, status, report)
			require.Contains(t, report, c.want)
		})
	}
}

// leavesDeleteMarkers answers HEAD for a missing object as S3 does for one that was deleted under versioning.
func leavesDeleteMarkers(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Method == http.MethodHead {
		head := httptest.NewRecorder()
		next.ServeHTTP(head, r)
		if head.Code == http.StatusNotFound {
			w.Header().Set("X-Amz-Delete-Marker", "true")
		}
	}
	next.ServeHTTP(w, r)
}

func TestVersioningThatMayNotBeReadShowsInTheObjects(t *testing.T) {
	for name, c := range map[string]struct {
		quirk quirk
		want  []string
	}{
		"on": {
			withSettings(nil, map[string]string{"X-Amz-Version-Id": "7"}),
			[]string{"warning  Versioning   It is on", "Old versions and delete markers are left"},
		},
		"suspended": {
			leavesDeleteMarkers,
			[]string{"warning  Versioning   It is suspended", "whether a lifecycle rule", "Delete markers are left"},
		},
		"no sign either way": {
			denying(func(r *http.Request) bool {
				return r.Method == http.MethodHead && strings.HasSuffix(r.URL.Path, sampleKey)
			}),
			[]string{"warning  Versioning   The check cannot read it.", "If the bucket has versioning"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				deniesSettings(w, r, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.quirk(w, r, next) }))
			})
			status, report := b.check(t.Context())
			require.Equal(t, NotRemoved, status, report)
			for _, want := range append(c.want, "list-object-versions") {
				require.Contains(t, report, want)
			}
		})
	}
}

func TestTheCleanupRemovesDeleteMarkersThatTheStoreDidNotReport(t *testing.T) {
	t.Parallel()
	var listings atomic.Int32
	b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		versions := noVersions
		if r.URL.Query().Has("versions") && listings.Add(1) == 1 {
			versions = "<ListVersionsResult><DeleteMarker><Key>" + r.URL.Query().Get("prefix") + sampleKey +
				"</Key><VersionId>null</VersionId></DeleteMarker></ListVersionsResult>"
		}
		withSettings(map[string]string{"versions": versions}, nil)(w, r, next)
	})
	status, report := b.check(t.Context())
	require.Equal(t, Passed, status, report)
	require.EqualValues(t, 2, listings.Load(), "one listing finds the marker, and one confirms its removal")
}
