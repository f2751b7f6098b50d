package storecheck

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/weirmq/weir/objectstore/storefile"
)

// Status is the exit status of weir check.
type Status int

// The statuses. Scripts depend on their values.
const (
	Passed        Status = 0
	NoVerdict     Status = 1
	Failed        Status = 2
	VolumeWALOnly Status = 3
	NotRemoved    Status = 4 // the store has passed
	Interrupted   Status = 130
)

// grade says what a finding means for the verdict.
type grade int

const (
	ok grade = iota
	unknown
	warning
	leftover  // the check could not remove something
	unfenced  // the store fails, but only for object WALs
	undecided // the check could not go on, for a reason that says nothing about the store
	failed
)

var gradeLabels = [...]string{
	ok: "ok", unknown: "unknown", warning: "warning", leftover: "LEFT", unfenced: "FAILED", undecided: "ERROR",
	failed: "FAILED",
}

// finding is one entry of the report.
type finding struct {
	grade   grade
	subject string
	text    string
	cause   error // may quote the store, and so a secret
	remedy  string
}

// report prints findings as they come.
type report struct {
	out     io.Writer
	secrets []string // the longest first, because one may contain another
	counts  [len(gradeLabels)]int
}

// secretVariable matches the environment variables from which the stores' SDKs take credentials.
var secretVariable = regexp.MustCompile(
	`^(AWS|AZURE|OSS|ALIBABA_CLOUD|MINIO)_\w*(KEY|KEY_ID|SECRET|TOKEN|PASSWORD|CONNECTION_STRING)$`)

// shortestSecret keeps a dummy key such as "x" from garbling every message.
const shortestSecret = 4

func newReport(out io.Writer, file *storefile.File, environ []string) *report {
	secrets := file.Secrets()
	for _, variable := range environ {
		if name, value, _ := strings.Cut(variable, "="); secretVariable.MatchString(name) {
			secrets = append(secrets, value)
		}
	}
	secrets = slices.DeleteFunc(secrets, func(secret string) bool { return len(secret) < shortestSecret })
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return &report{out: out, secrets: secrets}
}

// signedPart matches what a server may quote of a signed request, whichever source the credentials came from.
var signedPart = regexp.MustCompile(`(?i)\b(credential=|signature=|sig=|security-token[=:] ?|bearer )[^\s&,;"]+`)

func (r *report) redact(text string) string {
	for _, secret := range r.secrets {
		text = strings.ReplaceAll(text, secret, "REDACTED")
	}
	return signedPart.ReplaceAllString(text, "${1}REDACTED")
}

// printf ignores errors, because the check must clean up and return its status even if nothing reads the report.
func (r *report) printf(format string, args ...any) { _, _ = fmt.Fprintf(r.out, format, args...) }

func (r *report) add(f finding) {
	const layout = "%-9s%-13s%s\n"
	r.counts[f.grade]++
	text := f.text
	if f.cause != nil {
		text = strings.TrimPrefix(text+"\n"+r.redact(f.cause.Error()), "\n")
	}
	if f.remedy != "" {
		text += "\nRemedy: " + f.remedy
	}
	first, rest, hasMore := strings.Cut(text, "\n")
	r.printf(layout, gradeLabels[f.grade], f.subject, first)
	if !hasMore {
		return
	}
	for line := range strings.SplitSeq(rest, "\n") {
		r.printf(layout, "", "", line)
	}
}

func (r *report) pass(subject, format string, args ...any) {
	r.add(finding{grade: ok, subject: subject, text: fmt.Sprintf(format, args...)})
}

// conclude prints the verdict.
func (r *report) conclude(interrupted, walStoreOnly bool) Status {
	status, text := Passed, "The store passes."
	switch {
	case interrupted:
		status, text = Interrupted, "There is no verdict, because the check was interrupted."
	case r.counts[failed] > 0, r.counts[unfenced] > 0 && walStoreOnly:
		status, text = Failed, "The store fails. Do not use it for weir until the failures above are corrected."
	case r.counts[undecided] > 0:
		status, text = NoVerdict, "There is no verdict, because the check could not finish."
	case r.counts[unfenced] > 0:
		status, text = VolumeWALOnly, "The store passes only for --wal volume. Do not use it with --wal object or --diskless."
	case walStoreOnly:
		text = "The store passes as a WAL store or a zonal store. A directory bucket cannot be the data store."
	}
	if r.counts[warning] > 0 && (status == Passed || status == VolumeWALOnly) {
		text += " Read the warnings above."
	}
	if r.counts[unknown] > 0 && (status == Passed || status == VolumeWALOnly) {
		text += " Verify by other means what is marked unknown above."
	}
	if r.counts[leftover] > 0 {
		text += " Remove what the check has left."
		status = cmp.Or(status, NotRemoved)
	}
	r.printf("\n%s\n", text)
	return status
}
