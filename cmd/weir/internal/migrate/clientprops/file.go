package clientprops

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// setting is one entry of a file. A setting that the file lacks has only its key.
type setting struct {
	key, value string
	line       int
}

func (s setting) present() bool { return s.line > 0 }

// fail returns an error about the setting.
func (s setting) fail(err error) error {
	if !s.present() {
		return fmt.Errorf("%s: %w", s.key, err)
	}
	return fmt.Errorf("line %d: %s: %w", s.line, s.key, err)
}

func (s setting) refuse(reason string) error { return s.fail(errors.New(reason)) }

// oneOf returns the value in the spelling of allowed, whose first element is the default.
func (s setting) oneOf(allowed ...string) (string, error) {
	if !s.present() {
		return allowed[0], nil
	}
	for _, candidate := range allowed {
		if strings.EqualFold(candidate, s.value) {
			return candidate, nil
		}
	}
	return "", s.refuse("must be one of " + strings.Join(allowed, ", ") + ", without quotes or a comment after it")
}

// list splits a value at commas and spaces.
func (s setting) list() []string { return strings.Fields(strings.ReplaceAll(s.value, ",", " ")) }

// file holds the settings that nobody has taken yet, by key.
type file map[string]setting

// take removes a setting that has these spellings. If the file has several of them, the last line wins.
func (f file) take(keys ...string) setting {
	found := setting{key: keys[0]}
	for _, key := range keys {
		if f[key].line > found.line {
			found = f[key]
		}
		delete(f, key)
	}
	return found
}

var (
	lineBreak = regexp.MustCompile(`\r\n|\r|\n`)
	entry     = regexp.MustCompile(`^([\w.-]+)(\s*[=:]\s*|\s+)(.*)$`)
	escape    = regexp.MustCompile(`(?:\\u[0-9a-fA-F]{4})+|\\.`)
)

// literalKeys exist only in librdkafka, in whose files a backslash is an ordinary character.
var literalKeys = []string{"sasl.username", "sasl.password", "sasl.oauthbearer.client.secret"}

func parse(data []byte) (file, error) {
	text, err := decode(data)
	if err != nil {
		return nil, err
	}
	f := file{}
	lines := lineBreak.Split(text, -1)
	for i := 0; i < len(lines); i++ {
		line := strings.TrimSpace(lines[i])
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		parts := entry.FindStringSubmatch(line)
		if parts == nil {
			return nil, fmt.Errorf(`line %d is not of the form key=value; if it continues the line before, end that `+
				`line with \`, i+1)
		}
		s := setting{key: parts[1], value: parts[3], line: i + 1}
		if !slices.Contains(literalKeys, s.key) {
			var joined strings.Builder
			for continues(s.value) && i+1 < len(lines) {
				joined.WriteString(s.value[:len(s.value)-1])
				i++
				s.value = strings.TrimSpace(lines[i])
			}
			s.value = strings.TrimSpace(unescape(joined.String() + s.value))
		}
		f[s.key] = s
	}
	return f, nil
}

// decode accepts UTF-8, UTF-16 with a byte order mark, and ISO 8859-1, which is Java's encoding of properties.
func decode(data []byte) (string, error) {
	fallback := unicode.UTF8.NewDecoder()
	if !utf8.Valid(data) {
		fallback = charmap.ISO8859_1.NewDecoder()
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(fallback), data)
	return string(text), err
}

// continues reports whether a line ends with a backslash that is not escaped itself.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

// unescape resolves Java's escapes. Neighbouring \u escapes are decoded together, because two can form one character.
func unescape(value string) string {
	return escape.ReplaceAllStringFunc(value, func(match string) string {
		if i := strings.IndexByte("tnrf", match[1]); i >= 0 {
			return "\t\n\r\f"[i : i+1]
		}
		if len(match) < len(`\u0000`) {
			return match[1:]
		}
		var units []uint16
		for _, digits := range strings.Split(match, `\u`)[1:] {
			unit, _ := strconv.ParseUint(digits, 16, 16) // the pattern has checked the digits
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
}
