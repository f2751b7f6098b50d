package omb

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// properties is a section of a driver file, in the syntax of Java properties. It knows which keys were read.
type properties struct {
	doc     *document
	section string
	values  map[string]string
	read    map[string]bool
	common  *properties // supplies the keys that the section lacks
}

var (
	continuation = regexp.MustCompile(`\\\n[ \t]*`)
	folded       = regexp.MustCompile(`=.* [\w.-]+ ?=`)
	propertyLine = regexp.MustCompile(`^([\w.-]+)\s*[=:]\s*(.*)$`)
	unescape     = strings.NewReplacer(`\\`, `\`, `\=`, `=`, `\:`, `:`, `\"`, `"`, `\#`, `#`, `\!`, `!`, `\ `, ` `)
)

func readProperties(d *document, section string, common *properties) *properties {
	p := &properties{doc: d, section: section, values: map[string]string{}, read: map[string]bool{}, common: common}
	if n := d.unread[section]; n.Style&(yaml.LiteralStyle|yaml.DoubleQuotedStyle) == 0 && folded.MatchString(n.Value) {
		d.failf("line %d: YAML joins the lines of this section; begin it with `%s: |`", n.Line, section)
	}
	for i, line := range strings.Split(continuation.ReplaceAllString(d.text(section), ""), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		if m := propertyLine.FindStringSubmatch(line); m != nil {
			p.values[m[1]] = unescape.Replace(m[2])
		} else { // not quoted: it may be part of a password
			d.failf("%s: its line %d is not of the form key=value", section, i+1)
		}
	}
	return p
}

func (p *properties) text(key, fallback string) string {
	p.read[key] = true
	if p.common != nil {
		fallback = p.common.text(key, fallback)
	}
	if value, ok := p.values[key]; ok {
		return value
	}
	return fallback
}

// choice returns the value, in the spelling of allowed. The first of allowed is the default.
func (p *properties) choice(key string, allowed ...string) string {
	value := p.text(key, allowed[0])
	i := slices.IndexFunc(allowed, func(a string) bool { return strings.EqualFold(a, value) })
	if i < 0 {
		p.doc.failf("%s: %s is %q, must be one of %s", p.section, key, value, strings.Join(allowed, ", "))
	}
	return allowed[max(i, 0)]
}

func (p *properties) integer(key string, fallback, lowest, highest int) int {
	value := p.text(key, strconv.Itoa(fallback))
	n, err := strconv.Atoi(value)
	if err != nil || n < lowest || n > highest {
		p.doc.failf("%s: %s is %q, must be a whole number from %d to %d", p.section, key, value, lowest, highest)
		return fallback
	}
	return n
}

func (p *properties) millis(key string, fallback, lowest, highest int) time.Duration {
	return time.Duration(p.integer(key, fallback, lowest, highest)) * time.Millisecond
}

// unread returns a warning for each key that was not read. It quotes no value, because some are secrets.
func (p *properties) unread() (warnings []string) {
	for _, key := range slices.Sorted(maps.Keys(p.values)) {
		if !p.read[key] {
			warnings = append(warnings, fmt.Sprintf("%s: %s is not supported and has no effect", p.section, key))
		}
	}
	return warnings
}
