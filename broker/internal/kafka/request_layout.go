package kafka

import (
	"math"
	"strconv"
	"strings"
)

// bodies says of what the requests consist, by key, as Kafka's schemas do. A number is a field of so many bytes, s a
// string, b bytes; [] is a list of structures, () one of single values. What stands behind from..to: is there in these
// versions only. From the flexible versions on structures end with tags, which are not written here.
var bodies = map[int16]string{
	0:  "3..:s 2 4 [ ..12:s 13..:16 [ 4 b ] ]",
	1:  "..14:4 4 4 4 1 7..:8 [ ..12:s 13..:16 [ 4 9..:4 8 12..:4 5..:8 4 ] ] 7..:[ ..12:s 13..:16 ( 4 ) ] 11..:s",
	2:  "4 2..:1 [ s [ 4 4..:4 8 ] ] 10..:4",
	3:  "[ 10..:16 s ] 4..:1 8..10:1 8..:1",
	8:  "s 4 s 7..:s 2..4:8 [ ..9:s 10..:16 [ 4 8 6..:4 s ] ]",
	9:  "..7:s ..7:[ s ( 4 ) ] 8..:[ s 9..:s 9..:4 [ ..9:s 10..:16 ( 4 ) ] ] 7..:1",
	10: "..3:s 1..:1 4..:( s )",
	11: "s 4 1..:4 s 5..:s s [ s b ] 8..:s",
	12: "s 4 s 3..:s",
	13: "s ..2:s 3..:[ s s 5..:s ]",
	14: "s 4 s 3..:s 5..:s 5..:s [ s b ]",
	15: "( s ) 3..:1",
	16: "4..:( s ) 5..:( s )",
	18: "3..:s 3..:s",
	19: "[ s 4 2 [ 4 ( 4 ) ] [ s s ] ] 4 1",
	20: "..5:( s ) 6..:[ s 16 ] 4",
	21: "[ s [ 4 8 ] ] 4",
	22: "s 4 3..:8 3..:2",
	23: "3..:4 [ s [ 4 4 4 ] ]",
	32: "[ 1 s ( s ) ] 1 3..:1",
	33: "[ 1 s [ s s ] ] 1",
	37: "[ s 4 [ ( 4 ) ] ] 4 1",
	42: "( s )",
	43: "1..:1 [ s ( 4 ) ] 4",
	44: "[ 1 s [ s 1 s ] ] 1",
	45: "4 1..:1 [ s [ 4 ( 4 ) ] ]",
	46: "4 [ s ( 4 ) ]",
	60: "1 1..:1 2..:1",
}

// field is one of a request's, or several that have a fixed size together.
type field struct {
	kind byte    // as in bodies: s, b, [ or (; 0 for bytes of a fixed size
	size int     // then
	list []field // what an element of a list consists of
}

// laidOut gives each kind the layouts of its versions.
func laidOut(apis []api) []api {
	for i := range apis {
		a := &apis[i]
		for version := a.min; version <= a.max; version++ {
			fields, _ := layoutOf(strings.Fields(bodies[a.key]), int(version))
			a.layouts = append(a.layouts, fields)
		}
	}
	return apis
}

// layoutOf reads words up to the end of a list and returns what is behind it.
func layoutOf(words []string, version int) (fields []field, rest []string) {
	for len(words) > 0 {
		span, word, ok := strings.Cut(words[0], ":")
		if words = words[1:]; !ok {
			span, word = "..", span
		}
		f := field{}
		switch word {
		case "]", ")":
			return fields, words
		case "[", "(":
			f.kind = word[0]
			f.list, words = layoutOf(words, version)
		case "s", "b":
			f.kind = word[0]
		default:
			f.size = number(word, 0)
		}
		from, to, _ := strings.Cut(span, "..")
		last := len(fields) - 1
		switch {
		case version < number(from, 0) || version > number(to, math.MaxInt):
		case f.kind == 0 && last >= 0 && fields[last].kind == 0:
			fields[last].size += f.size
		default:
			fields = append(fields, f)
		}
	}
	return fields, nil
}

func number(word string, otherwise int) int {
	if n, err := strconv.Atoi(word); err == nil {
		return n
	}
	return otherwise
}
