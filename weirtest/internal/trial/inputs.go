package trial

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
)

// The go command caches a test's result until a file or a variable changes that the test has read. It learns those from
// a log that the test binary writes, and so would miss what only the process of a seed reads.

const inputLogFlag = "test.testlogfile"

// newInputLog returns the file for a process's log, or "" if the go command does not cache this test.
func newInputLog() (string, error) {
	if f := flag.Lookup(inputLogFlag); f == nil || f.Value.String() == "" {
		return "", nil
	}
	file, err := os.CreateTemp("", "weirtest-inputs-")
	if err != nil {
		return "", err
	}
	return file.Name(), file.Close()
}

// adoptInputs looks at everything in a process's log, which enters it into the log of this process.
func adoptInputs(log string) {
	text, _ := os.ReadFile(log) // a process that has not written it has failed, and failures are not cached
	_ = os.Remove(log)
	directory := StartDirectory
	for line := range strings.Lines(string(text)) {
		operation, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if operation == "getenv" {
			os.Getenv(name)
			continue
		}
		if !filepath.IsAbs(name) {
			name = filepath.Join(directory, name)
		}
		switch operation {
		case "chdir":
			directory = name
		case "stat", "open":
			touch(name)
		}
	}
}

// touch opens only files and directories, because opening a pipe or a device may block.
func touch(name string) {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() && !info.IsDir() {
		return
	}
	if file, err := os.Open(name); err == nil {
		_ = file.Close() // nothing was read
	}
}
