package server

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyUnmodifiedPagesOfTheProgramAreUnmapped(t *testing.T) {
	const code, other uintptr = 0x1000, 0x3000
	entry := func(start uintptr, rest string, anonymousKiB, swapKiB int) string {
		return fmt.Sprintf("%08x-%08x %s\nRss: 8 kB\nAnonymous: %d kB\nSwap: %d kB\nVmFlags: rd mr mw me sd\n",
			start, start+0x2000, rest, anonymousKiB, swapKiB)
	}
	const text, constants = "r-xp 00000000 fe:00 7 /my bin/weir", "r--p 00002000 fe:00 7 /my bin/weir"
	program := entry(code, text, 0, 0)
	for _, tc := range []struct {
		name, smaps string
		starts      []uintptr
	}{
		{"code and constants", program + entry(other, constants, 0, 0), []uintptr{code, other}},
		{"relocated constants", program + entry(other, constants, 4, 0), []uintptr{code}},
		{"relocated and swapped out", program + entry(other, constants, 0, 4), []uintptr{code}},
		{"a breakpoint", entry(code, text, 4, 0) + entry(other, constants, 0, 0), []uintptr{other}},
		{"variables", program + entry(other, "rw-p 00002000 fe:00 7 /my bin/weir", 0, 0), []uintptr{code}},
		{"a library", program + entry(other, "r-xp 00000000 fe:00 8 /lib/libc.so.6", 0, 0), []uintptr{code}},
		{"reserved addresses", program + entry(other, "---p 00000000 00:00 0", 0, 0), []uintptr{code}},
		{"a program that was unpacked into memory", entry(code, "r-xp 00000000 00:00 0", 0, 0), nil},
		{"a kernel that reports no pages", "00001000-00003000 " + text + "\n", nil},
		{"another system", "", nil},
	} {
		var starts []uintptr
		for _, m := range reloadableMappings(parseMappings(tc.smaps), code+0x10) {
			starts = append(starts, m.start)
		}
		require.Equal(t, tc.starts, starts, tc.name)
	}
}
