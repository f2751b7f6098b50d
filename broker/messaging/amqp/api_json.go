package amqp

import (
	"bufio"
	"encoding/json"
	"io"
	"maps"
	"slices"
)

// lazyList is a JSON array whose elements are built only while they are encoded. A row takes several times the memory
// of the definition that it shows.
type lazyList struct {
	length  int
	element func(i int) any
}

func listOf[T any](items []T) lazyList {
	return lazyList{len(items), func(i int) any { return &items[i] }}
}

// writeJSON writes the same text as json.Marshal, but keeps only one element of a lazyList in memory at a time. It may
// discard errors because a bufio.Writer repeats its first one: the last write of each value reports any earlier error.
func writeJSON(w *bufio.Writer, value any) error {
	switch value := value.(type) {
	case lazyList:
		_ = w.WriteByte('[')
		for i := range value.length {
			if i > 0 {
				_ = w.WriteByte(',')
			}
			if err := writeWhole(w, value.element(i)); err != nil {
				return err
			}
		}
		return w.WriteByte(']')
	case object:
		_ = w.WriteByte('{')
		for i, name := range slices.Sorted(maps.Keys(value)) {
			if i > 0 {
				_ = w.WriteByte(',')
			}
			_ = writeWhole(w, name)
			_ = w.WriteByte(':')
			_ = writeJSON(w, value[name])
		}
		return w.WriteByte('}')
	case []object:
		return writeJSON(w, listOf(value))
	}
	return writeWhole(w, value)
}

func writeWhole(w io.Writer, value any) error {
	text, _ := json.Marshal(value) // its numbers are finite
	_, err := w.Write(text)
	return err
}

// jsonLength returns how many bytes writeJSON writes.
func jsonLength(value any) int {
	var length byteCount
	w := bufio.NewWriter(&length)
	_ = writeJSON(w, value) // counting cannot fail
	return int(length) + w.Buffered()
}

type byteCount int

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}
