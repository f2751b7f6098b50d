package server

import (
	"fmt"
	"os"
	"reflect"
	"strings"

	"golang.org/x/sys/unix"
)

// mapping is a range of this process's addresses, as /proc/self/smaps describes it.
type mapping struct {
	start, end uintptr
	file       string // the device and the inode; "" = anonymous memory
	writable   bool
	unmodified bool // all its pages are those of the file
}

// unmapStartupPages takes the program's code and constants out of the resident set. The kernel maps them again from the
// page cache when they are next used.
//
// The initializers of the linked libraries touch pages all over the binary, and the kernel maps the neighbours of each.
// A server never uses most of them again, but they would count against --memory, and leave a small server so little
// heap that it collects garbage continuously.
func unmapStartupPages() {
	smaps := readText(os.DirFS("/"), "proc/self/smaps") // empty unless this is Linux
	code := reflect.ValueOf(unmapStartupPages).Pointer()
	for _, m := range reloadableMappings(parseMappings(smaps), code) {
		// If this fails, as for locked memory, the pages stay resident and limitMemory counts them.
		//nolint:staticcheck // macOS deprecates direct system calls, but has no smaps and never gets here
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED)
	}
}

// reloadableMappings returns the mappings that the kernel can read again from the file that is mapped at address code.
func reloadableMappings(all []mapping, code uintptr) []mapping {
	var program string
	for _, m := range all {
		if m.start <= code && code < m.end {
			program = m.file
		}
	}
	if program == "" {
		return nil
	}
	var reloadable []mapping
	for _, m := range all {
		// A read-only mapping can differ from its file too. Unmapping it would undo the relocations of a
		// position-independent build, or a debugger's breakpoints.
		if m.file == program && !m.writable && m.unmodified {
			reloadable = append(reloadable, m)
		}
	}
	return reloadable
}

func parseMappings(smaps string) []mapping {
	var all []mapping
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		if m, ok := parseMappingHeader(fields); ok {
			all = append(all, m)
			continue
		}
		if len(all) == 0 || len(fields) < 2 {
			continue
		}
		last := &all[len(all)-1]
		switch fields[0] {
		case "Anonymous:":
			last.unmodified = fields[1] == "0"
		case "Swap:": // follows Anonymous, which leaves out the modified pages that are swapped out
			last.unmodified = last.unmodified && fields[1] == "0"
		}
	}
	return all
}

// parseMappingHeader reads the fields of a line such as "00400000-02df5000 r-xp 00000000 fe:00 1055 /usr/bin/weir".
func parseMappingHeader(fields []string) (mapping, bool) {
	if len(fields) < 5 {
		return mapping{}, false
	}
	m := mapping{writable: strings.Contains(fields[1], "w")}
	if inode := fields[4]; inode != "0" {
		m.file = fields[3] + " " + inode
	}
	_, err := fmt.Sscanf(fields[0], "%x-%x", &m.start, &m.end)
	return m, err == nil
}
