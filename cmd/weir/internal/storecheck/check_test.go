package storecheck

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/objectstore/storetest"
)

// listingCases runs the suite's cases of listings. The others take seconds, and run in the integration tests.
func listingCases(c *checker, sc *host.Scope) bool {
	isOther := func(test storetest.Case) bool { return !strings.HasPrefix(test.Name, "list ") }
	c.suite.core = slices.DeleteFunc(c.suite.core, isOther)
	c.suite.flatKeys = slices.DeleteFunc(c.suite.flatKeys, isOther)
	return c.runSuite(sc)
}

func wrongKeys(w http.ResponseWriter, r *http.Request, _ http.Handler) {
	echo := "key " + accessKey + " has no secret " + secretKey + " in " + r.Header.Get("Authorization")
	refuse(w, r, "SignatureDoesNotMatch", echo)
}

func deniesWrites(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Method == http.MethodPut {
		refuse(w, r, "AccessDenied", "Access Denied")
		return
	}
	withSettings(map[string]string{"versions": noVersions}, nil)(w, r, next)
}

func ignoresConditions(w http.ResponseWriter, r *http.Request, next http.Handler) {
	r.Header.Del("If-None-Match")
	next.ServeHTTP(w, r)
}

// checksConditionsOnArrival is the fault of SeaweedFS 4.09.
func checksConditionsOnArrival(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Header.Get("If-None-Match") != "" {
		head := httptest.NewRecorder()
		next.ServeHTTP(head, httptest.NewRequest(http.MethodHead, r.URL.RequestURI(), nil))
		if head.Code == http.StatusNotFound {
			r.Header.Del("If-None-Match")
		}
	}
	next.ServeHTTP(w, r)
}

// rewritingListings changes the entries of each listing.
func rewritingListings(change func(entries []string) []string) quirk {
	entries := regexp.MustCompile(`<Contents>.*</Contents>`)
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !r.URL.Query().Has("list-type") {
			next.ServeHTTP(w, r)
			return
		}
		listing := httptest.NewRecorder()
		next.ServeHTTP(listing, r)
		_, _ = io.WriteString(w, entries.ReplaceAllStringFunc(listing.Body.String(), func(all string) string {
			return strings.Join(change(strings.SplitAfter(all, "</Contents>")), "")
		}))
	}
}

func inPathOrder(entries []string) []string {
	parts := strings.NewReplacer("</Key>", "\x00", "/", "\x01")
	slices.SortFunc(entries, func(a, b string) int { return strings.Compare(parts.Replace(a), parts.Replace(b)) })
	return entries
}

// reversed spares the listings of the start-up probe, which would refuse the store before the conformance suite runs.
func reversed(entries []string) []string {
	if !strings.Contains(entries[0], "/probe/") {
		slices.Reverse(entries)
	}
	return entries
}

func TestTheVerdictNamesTheFaultAndNothingIsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		quirk  quirk
		steps  []step
		status Status
		want   []string
	}{
		"a good store": {
			noQuirk, []step{(*checker).raceWrites, listingCases, (*checker).timeRequests}, Passed,
			[]string{"never had two winners", "8 MiB", "expect a median acknowledgement", "USD", "The store passes."},
		},
		"wrong keys": {wrongKeys, nil, NoVerdict, []string{"check access_key and secret_key", "wrote no object"}},
		"no deletes": {denying(isDelete), nil, Failed, []string{"refuses deletes", "s3:DeleteObject", "wrote no object"}},
		"no writes":  {deniesWrites, nil, Failed, []string{"refuses writes", "s3:PutObject"}},
		"no conditions": {
			ignoresConditions, []step{(*checker).raceWrites, listingCases}, VolumeWALOnly,
			[]string{"ignores conditional writes", "use --wal volume", "ok       Conformance"},
		},
		"conditions that are not atomic": {
			checksConditionsOnArrival, []step{(*checker).raceWrites}, VolumeWALOnly,
			[]string{"are not atomic", "Upgrade the store's server"},
		},
		"listings in path order": {
			rewritingListings(inPathOrder), []step{listingCases}, Passed, []string{"warning  Key names", "Read the warnings"},
		},
		"listings in no order": {
			rewritingListings(reversed), []step{listingCases}, Failed,
			[]string{`"list is ordered, bounded and complete"`, "send_content_md5: true"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBucket(t, c.quirk)
			status, report := b.check(t.Context(), c.steps...)
			require.Equal(t, c.status, status, report)
			for _, want := range c.want {
				require.Contains(t, report, want)
			}
			require.NotContains(t, report, "LEFT")
			require.NotRegexp(t, "Remedy: .*SeaweedFS", report, "the check does not know the store's server")
			require.Empty(t, b.leftovers())
		})
	}
}

func TestTheReportNamesWhatItCouldNotRemove(t *testing.T) {
	t.Parallel()
	b := startBucket(t, denying(func(r *http.Request) bool {
		return r.URL.Query().Has("delete") || isDelete(r) && strings.HasSuffix(r.URL.Path, "/w/y/1")
	}))
	status, report := b.check(t.Context(), listingCases)
	require.Equal(t, NotRemoved, status, report)
	left := b.leftovers()
	require.Len(t, left, 1)
	prefix, name, _ := strings.Cut(left[0], "case-")
	require.Contains(t, report, "1 object is left in s3 bucket weir")
	require.Contains(t, report, prefix+": case-"+name+"\n")
	require.Contains(t, report, "aws s3 rm --recursive s3://weir/"+prefix+" --region us-east-1 --endpoint-url "+b.front.URL)
}

func TestAnOutageIsNoVerdict(t *testing.T) {
	t.Parallel()
	hasExpired := make(chan struct{})
	expire := sync.OnceFunc(func() { close(hasExpired) })
	b := startBucket(t, denying(func(r *http.Request) bool {
		if strings.Contains(r.URL.Path, "/timed/") {
			expire()
		}
		select {
		case <-hasExpired:
			return true
		default:
			return false
		}
	}))
	status, report := b.check(t.Context(), (*checker).timeRequests)
	require.Equal(t, NoVerdict, status, report)
	require.Contains(t, report, "has stopped responding")
	require.Contains(t, report, "Objects may be left")
}

func TestAWriteInFlightDoesNotOutliveAnInterruptedCheck(t *testing.T) {
	for _, part := range []string{"/sample", "/probe/", "/case-", "/timed/"} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var late sync.WaitGroup
			b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Method == http.MethodPut && strings.Contains(r.URL.Path, part) && ctx.Err() == nil {
					late.Add(1)
					defer late.Done()
					body, _ := io.ReadAll(r.Body) // a short body makes the write fail, which the test allows
					interrupt()
					time.Sleep(200 * time.Millisecond)
					r = r.WithContext(context.WithoutCancel(ctx))
					r.Body = io.NopCloser(bytes.NewReader(body))
				}
				next.ServeHTTP(w, r)
			})
			status, report := b.check(ctx, listingCases, (*checker).timeRequests)
			late.Wait()
			require.Equal(t, Interrupted, status, report)
			require.NotContains(t, report, "FAILED")
			require.Empty(t, b.leftovers())
		})
	}
}

func TestADirectoryKeepsNoTraceOfTheCheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, report := newTestChecker(t, newHost(t), "type: FILESYSTEM\nprefix: p\nconfig:\n  directory: "+dir, listingCases)
	require.Equal(t, Passed, c.run(t.Context()), report.String())
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
}

func TestALocationThatCannotBeCheckedIsRefused(t *testing.T) {
	const bucket = "type: S3\nconfig: {bucket: weir, endpoint: '127.0.0.1:0', access_key: a, secret_key: b}\nprefix: "
	for text, want := range map[string]string{
		"type: FILESYSTEM\nconfig:\n  directory: " + filepath.Join(t.TempDir(), "typo"): "create the store's directory",
		bucket + strings.Repeat("p", 100):                                               "check one of at most 91",
		bucket + "a/../b":                                                               "begins with a dot",
	} {
		_, err := Run(t.Context(), configOf(t, newHost(t), text, io.Discard))
		require.ErrorContains(t, err, want)
	}
}

func TestEachProviderGetsItsOwnRemovalCommand(t *testing.T) {
	for url, want := range map[string]string{
		"s3://weir/a b?region=eu-west-1": "aws s3 rm --recursive 's3://weir/a b/x/' --region eu-west-1",
		"gs://weir":                      "gcloud storage rm --recursive gs://weir/x/",
		"oss://weir/p?region=cn-beijing": "ossutil rm --recursive oss://weir/p/x/",
		"az://weir/p?account=team":       "az storage blob delete-batch --account-name team --source weir --pattern 'p/x/*'",
	} {
		environment := map[string]string{"OSS_ACCESS_KEY_ID": accessKey, "OSS_ACCESS_KEY_SECRET": secretKey}
		file, err := storefile.ParseURL(url, func(name string) string { return environment[name] })
		require.NoError(t, err)
		file, err = file.Below("x")
		require.NoError(t, err)
		require.Equal(t, want, removalCommand(file))
	}
}

func TestNoSourceOfCredentialsReachesTheReport(t *testing.T) {
	file, err := storefile.Parse([]byte("type: AZURE\nconfig:\n  client_secret: Planted1\n  container: kept\n" +
		"  storage_connection_string: AccountName=kept;AccountKey=Planted2==;"))
	require.NoError(t, err)
	r := newReport(io.Discard, file, []string{"AWS_SESSION_TOKEN=Planted3", "AWS_REGION=kept"})
	require.Equal(t, "kept REDACTED REDACTED REDACTED Credential=REDACTED, ?sig=REDACTED&kept",
		r.redact("kept Planted1 Planted2== Planted3 Credential=Planted4/s3, ?sig=Planted5&kept"))
}

func TestAPrefixWithAClusterGetsNoKeysThatCouldBreakItsListings(t *testing.T) {
	for marker, skips := range map[string]bool{
		"team/trial/clusters/1/marker": true, "team/clusters/1/marker": true, "clusters/1/marker": true,
		"team/wal-stores/1/marker": true, "team/other/clusters/1/marker": false,
	} {
		t.Run(marker, func(t *testing.T) {
			t.Parallel()
			b := startBucket(t, rewritingListings(inPathOrder))
			b.prefix = "team/trial"
			require.NoError(t, b.direct.Put(b.host.Root(), marker, objectstore.BytesBody(nil)))
			status, report := b.check(t.Context(), listingCases)
			require.Equal(t, Passed, status, report)
			require.Equal(t, skips, strings.Contains(report, "unknown  Key names"), report)
			require.Equal(t, !skips, strings.Contains(report, "warning  Key names"), report)
		})
	}
}
