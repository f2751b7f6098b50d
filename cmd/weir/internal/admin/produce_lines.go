package admin

import (
	"bufio"
	"context"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// line is a line of standard input, or why there is none any more.
type line struct {
	number int
	text   string
	err    error
}

// linesOf reads lines until the last one or ctx ends: whoever waits at a terminal can be interrupted.
func linesOf(ctx context.Context, r io.Reader) <-chan line {
	lines := make(chan line, 256)
	send := func(next line) bool {
		select {
		case lines <- next:
			return true
		case <-ctx.Done():
			return false
		}
	}
	go func() { // it may outlive ctx in a read, and ends with the process
		defer close(lines)
		// A UTF-8 decoder in place of Nop would replace the bytes of other encodings with U+FFFD.
		in := bufio.NewScanner(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))
		in.Buffer(make([]byte, 64<<10), bufferedBytesMax)
		number := 1
		// After a failed read, Scan returns the part of a line that it has, which must not become a record.
		for ; in.Scan() && in.Err() == nil; number++ {
			if !send(line{number: number, text: in.Text()}) {
				return
			}
		}
		if err := in.Err(); err != nil {
			send(line{number: number, err: err})
		}
	}()
	return lines
}
