package storecheck

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func lifecycleOf(status, filter, action string) map[string]string {
	return map[string]string{"lifecycle": "<LifecycleConfiguration><Rule><ID>old</ID><Status>" + status +
		"</Status><Filter>" + filter + "</Filter>" + action + "</Rule></LifecycleConfiguration>"}
}

func TestSettingsThatCostMoneyOrRecordsAreReported(t *testing.T) {
	const (
		expiry     = "<Expiration><Days>30</Days></Expiration>"
		encryption = "X-Amz-Server-Side-Encryption"
		locked     = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
			"<Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
	)
	moveTo := func(class string) string {
		return "<Transition><Days>30</Days><StorageClass>" + class + "</StorageClass></Transition>"
	}
	type values = map[string]string
	for name, c := range map[string]struct {
		documents, headers values
		status             Status
		want               string
	}{
		"nothing is offered":  {want: "unknown  Versioning"},
		"the verdict says so": {want: "The store passes. Verify by other means what is marked unknown above."},
		"default retention": {
			documents: values{"object-lock": locked}, status: Failed, want: "locked for 30 days in compliance mode",
		},
		"expiry": {documents: lifecycleOf("Enabled", "", expiry), status: Failed, want: `Rule "old" deletes`},
		"hidden expiry": {
			headers: values{"X-Amz-Expiration": `expiry-date="Sun, 23 Dec 2035 00:00:00 GMT", rule-id="old"`},
			status:  Failed, want: `Rule "old" deletes`,
		},
		"disabled expiry": {documents: lifecycleOf("Disabled", "", expiry), want: "ok       Lifecycle"},
		"expiry elsewhere": {
			documents: lifecycleOf("Enabled", "<Prefix>teams/</Prefix>", expiry), want: "ok       Lifecycle",
		},
		"expiry of the WALs": {
			documents: lifecycleOf("Enabled", "<Prefix>team/wal/</Prefix>", expiry), status: Failed, want: "some of weir's",
		},
		"expiry of some hashes": {
			documents: lifecycleOf("Enabled", "<Prefix>team/2027</Prefix>", expiry), status: Failed, want: "some of weir's",
		},
		"expiry of a neighbour": {
			documents: lifecycleOf("Enabled", "<Prefix>team/logs/</Prefix>", expiry), want: "ok       Lifecycle",
		},
		"expiry by a tag": {
			documents: lifecycleOf("Enabled", "<Tag><Key>k</Key><Value>v</Value></Tag>", expiry), want: "ok       Lifecycle",
		},
		"archive":           {documents: lifecycleOf("Enabled", "", moveTo("GLACIER")), status: Failed, want: "cannot read"},
		"infrequent access": {documents: lifecycleOf("Enabled", "", moveTo("STANDARD_IA")), want: "warning  Lifecycle"},
		"SSE-S3":            {headers: values{encryption: "AES256"}, want: "SSE-S3, which has no fee"},
		"SSE-KMS":           {headers: values{encryption: "aws:kms"}, want: "3 USD for a million"},
		"a Bucket Key": {
			headers: values{encryption: "aws:kms", encryption + "-Bucket-Key-Enabled": "true"}, want: "and a Bucket Key",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBucket(t, withSettings(c.documents, c.headers))
			status, report := b.check(t.Context())
			require.Equal(t, c.status, status, report)
			require.Contains(t, report, c.want)
			require.Empty(t, b.leftovers())
			require.Equal(t, c.documents["object-lock"] != "", len(b.writes) == 0, "only a lock prevents all writes")
		})
	}
}

// deniesSettings is a bucket whose credentials have only the rights of a broker.
func deniesSettings(w http.ResponseWriter, r *http.Request, next http.Handler) {
	denying(func(r *http.Request) bool {
		query := r.URL.Query()
		return query.Has("object-lock") || query.Has("versioning") || query.Has("lifecycle") || query.Has("versions")
	})(w, r, next)
}

func TestSettingsThatMayNotBeReadAreWarnings(t *testing.T) {
	t.Parallel()
	b := startBucket(t, deniesSettings)
	status, report := b.check(t.Context())
	require.Equal(t, Passed, status, report)
	for _, want := range []string{
		"warning  Object lock", "s3:GetBucketObjectLockConfiguration", "warning  Versioning", "s3:GetBucketVersioning",
		"probably off", "warning  Lifecycle", "s3:GetLifecycleConfiguration", "Read the warnings above.",
	} {
		require.Contains(t, report, want)
	}
	require.Empty(t, b.leftovers())
}

func TestTheExpectedLatencyAddsHalfOfTheBudgetsInterval(t *testing.T) {
	const ms = time.Millisecond
	near := expectLatency(30*ms, 80*ms, 100*ms)
	require.Equal(t, ok, near.grade)
	require.Contains(t, near.text, "30 ms on a quiet broker,\nand of 80 ms to 130 ms on a busy one")
	require.Equal(t, warning, expectLatency(250*ms, 900*ms, 100*ms).grade)
}
