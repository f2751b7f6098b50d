package kafka

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// withStrings gives each list in v one element, and sets each string to text.
func withStrings(v reflect.Value, text string) {
	if !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Struct:
		for i := range v.NumField() {
			withStrings(v.Field(i), text)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		withStrings(v.Elem(), text)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		withStrings(v.Index(0), text)
	}
}

func TestEveryResponseIsEncodedHoweverLongItsStrings(t *testing.T) {
	longest := strings.Repeat("x", 32767)
	for name, c := range map[string]struct{ text, want string }{
		"the longest":              {longest, longest},
		"one byte more":            {longest + "y", longest},
		"a character at the limit": {longest[1:] + "é", longest[1:]},
	} {
		t.Run(name, func(t *testing.T) {
			for _, a := range apis {
				for version := a.min; version <= a.max; version++ {
					response := func(text string) kmsg.Response {
						resp := kmsg.ResponseForKey(a.key)
						withStrings(reflect.ValueOf(resp).Elem(), text)
						resp.SetVersion(version)
						return resp
					}
					sent := response(c.text)
					const header = 8
					got := encodeAs(1, false, sent).bufs[0][header:]
					want := response(c.want).AppendTo([]byte{})
					require.True(t, string(want) == string(got), "key %d v%d has other bytes", a.key, version)
					require.True(t, reflect.DeepEqual(response(c.text), sent), "key %d v%d was changed", a.key, version)
				}
			}
		})
	}
}

// Produce and Fetch responses are encoded without kmsg. A classic string's length would overflow.
func TestWireCutsAStringThatIsTooLong(t *testing.T) {
	longest := strings.Repeat("x", 32767)
	for name, c := range map[string]struct {
		flexible bool
		want     []byte
	}{
		"classic":  {false, kbin.AppendString(nil, longest)},
		"flexible": {true, kbin.AppendCompactString(nil, longest)},
	} {
		t.Run(name, func(t *testing.T) {
			w := wire{flexible: c.flexible}
			w.str(longest + "y")
			require.True(t, string(c.want) == string(w.buf), "%d bytes instead of %d", len(w.buf), len(c.want))
		})
	}
}
