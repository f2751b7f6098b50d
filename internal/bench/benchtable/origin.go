package benchtable

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
)

// Origin is where figures come from. Those of different origins cannot be compared.
type Origin struct {
	Commit   string
	Modified bool // a file other than documentation differed from the commit
	Hardware string
	Machine  string // a hash that tells machines with the same hardware apart
}

func (o Origin) String() string {
	return fmt.Sprintf("commit %s on machine %s (%s)", o.Commit, o.Machine, o.Hardware)
}

func currentOrigin() (Origin, error) {
	commit, commitErr := exec.Command("git", "rev-parse", "--short=8", "HEAD").Output()
	// Documentation is left out, so that a part can be measured again after the table has been written.
	changes, changesErr := exec.Command("git", "status", "--porcelain", "--", ":/", ":/!docs", ":/!*.md").Output()
	if err := errors.Join(commitErr, changesErr); err != nil {
		return Origin{}, fmt.Errorf("ask git for the commit: %w; run this in a clone of the repository", err)
	}
	name, err := os.Hostname()
	if err != nil {
		return Origin{}, err
	}
	id, _ := os.ReadFile("/etc/machine-id") // without it, the host name has to do
	hash := sha256.Sum256(append(id, name...))
	return Origin{
		Commit: strings.TrimSpace(string(commit)), Modified: len(changes) > 0,
		Hardware: hardware(), Machine: fmt.Sprintf("%x", hash[:4]),
	}, nil
}

// hardware leaves out what the system does not report. Linux on ARM, for example, names no model.
func hardware() string {
	text := fmt.Sprintf("%d %s cores", runtime.NumCPU(), runtime.GOARCH)
	if model := procField("/proc/cpuinfo", "model name"); model != "" {
		text += ", " + model
	}
	kib, err := strconv.ParseFloat(strings.TrimSuffix(procField("/proc/meminfo", "MemTotal"), " kB"), 64)
	if err == nil {
		text += fmt.Sprintf(", %.0f GiB of memory", kib/(1<<20))
	}
	return text
}

// procField returns the value of the first line "name: value", or "" if there is none.
func procField(file, name string) string {
	text, _ := os.ReadFile(file) // a missing file has no such line
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		if strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
