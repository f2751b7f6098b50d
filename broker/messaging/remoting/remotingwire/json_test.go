package remotingwire

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// usualHeaders must not need the slow decoder. The first has the form of the Java client.
var usualHeaders = []string{
	`{"code":310,"extFields":{"b":"orders","a":"","i":"TAGS\u0001已付\u0002"},"flag":0,"language":"JAVA",` +
		`"opaque":-2147483648,"serializeTypeCurrentRPC":"JSON","version":409}`,
	`{"code":32767,"language":"GO","opaque":2147483647,"remark":"\"\\\/\b\f\n\r\t\ud7ff","extFields":{}}`,
	`{"extFields":{"a":"1","b":"2"},"extFields":{"a":"3"}}`,
	`{}`,
}

func requireSameDecoding(t *testing.T, header []byte) {
	got := scanJSON(header)
	if got == nil {
		return
	}
	want, err := decodeJSON(header)
	require.NoError(t, err, "%q", header)
	got.Fields.Sort()
	require.Equal(t, want, got, "%q", header)
}

func TestBothJSONDecodersAgreeAfterAnyChangeOfAByte(t *testing.T) {
	for _, header := range usualHeaders {
		require.NotNil(t, scanJSON([]byte(header)), header)
		for i := range len(header) {
			requireSameDecoding(t, []byte(header[:i]))
			requireSameDecoding(t, []byte(header[:i]+header[i+1:]))
			changed := []byte(header)
			for c := range 256 {
				changed[i] = byte(c)
				requireSameDecoding(t, changed)
			}
		}
	}
}

func FuzzScanJSON(f *testing.F) {
	for _, header := range usualHeaders {
		f.Add([]byte(header))
	}
	f.Add([]byte(`{"remark":"\ud83d\ude00"}`))
	f.Add([]byte(`{"code":18446744073709551617}`))
	f.Fuzz(requireSameDecoding)
}

func TestTheJSONOfAResponse(t *testing.T) {
	f := Frame{Code: MessageIllegal, ID: -7, Flags: IsResponse}
	const start = `{"code":13,"language":"JAVA","version":409,"opaque":-7,"flag":1,`
	require.Equal(t, start+`"extFields":{}}`, string(f.Head()[PrefixBytes:]))
	f.Remark = `no "x"`
	f.Fields = Fields{{"a", "\x01"}, {"b", "2"}}
	require.Equal(t, start+`"remark":"no \"x\"","extFields":{"a":"\u0001","b":"2"}}`, string(f.Head()[PrefixBytes:]))
}

func TestTheFieldsOfAHeaderAreLimited(t *testing.T) {
	for _, encoding := range []Encoding{JSON, Binary} {
		f := Frame{Encoding: encoding}
		for i := range fieldsMax {
			f.Fields.Set(fmt.Sprint(i), "x")
		}
		_, err := DecodeHeader(encoding, f.Head()[PrefixBytes:])
		require.NoError(t, err)
		f.Fields.Set("another", "x")
		_, err = DecodeHeader(encoding, f.Head()[PrefixBytes:])
		require.ErrorIs(t, err, errFields)
	}
}
