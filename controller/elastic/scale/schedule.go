package scale

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	minutesPerDay = 24 * 60
	week          = 7 * 24 * time.Hour
	maxWindows    = 100

	windowSyntax = "[DAYS] HH:MM-HH:MM=INSTANCES, such as mon-fri 08:30-18:00=12"
)

// Schedule is minimum fleet sizes for weekly windows of wall-clock time in one zone. It is immutable.
type Schedule struct {
	zone    *time.Location
	windows []scheduled
}

// scheduled is one window. One that ends before it begins ends on the next day.
type scheduled struct {
	text     string
	days     [7]bool // on which it begins, by time.Weekday
	from, to int     // minutes since midnight; to is excluded
	size     int
}

// ParseSchedule parses windows that are separated by commas, semicolons or line breaks, for a fleet of at most limit
// instances. It returns nil if there are none.
func ParseSchedule(text string, zone *time.Location, limit int) (*Schedule, error) {
	s := &Schedule{zone: zone}
	for _, entry := range splitWindows(text) {
		w, err := parseWindow(entry)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%q: %w", entry, err)
		case w.size > limit:
			return nil, fmt.Errorf("%q: the fleet has at most %d instances; lower the size or raise the maximum", entry, limit)
		case len(s.windows) == maxWindows:
			return nil, fmt.Errorf("there are more than %d windows", maxWindows)
		}
		s.windows = append(s.windows, w)
	}
	if len(s.windows) == 0 {
		return nil, nil
	}
	return s, nil
}

// splitWindows splits at separators, except at the commas of a list of days.
func splitWindows(text string) (entries []string) {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' || r == '\n' }) {
		days := ""
		for part := range strings.SplitSeq(line, ",") {
			part = strings.TrimSpace(part)
			if strings.ContainsAny(part, "0123456789=") {
				entries, days = append(entries, days+part), ""
			} else if part != "" {
				days += part + ","
			}
		}
		if days != "" {
			entries = append(entries, strings.TrimSuffix(days, ","))
		}
	}
	return entries
}

func parseWindow(text string) (w scheduled, err error) {
	when, size, sized := strings.Cut(text, "=")
	digit := strings.IndexAny(when, "0123456789")
	if !sized || digit < 0 || strings.Count(when[digit:], "-") != 1 {
		return w, errors.New("expected " + windowSyntax)
	}
	w.text = strings.Join(strings.Fields(text), " ")
	if w.days, err = parseDays(when[:digit]); err != nil {
		return w, err
	}
	from, to, _ := strings.Cut(when[digit:], "-")
	if w.from, err = ParseTimeOfDay(from); err != nil {
		return w, err
	}
	if w.to, err = ParseTimeOfDay(to); err != nil {
		return w, err
	}
	w.size, err = strconv.Atoi(strings.TrimSpace(size))
	switch {
	case w.from == minutesPerDay:
		return w, errors.New("a window cannot begin at 24:00; write 00:00 of the next day")
	case w.from == w.to:
		return w, errors.New("the window is empty; a whole day is 00:00-24:00")
	case err != nil || w.size < 0:
		return w, fmt.Errorf("%q is not a number of instances", size)
	}
	return w, nil
}

// ParseTimeOfDay returns the minutes since midnight of a time from 00:00 to 24:00.
func ParseTimeOfDay(text string) (int, error) {
	text = strings.TrimSpace(text)
	if text == "24:00" {
		return minutesPerDay, nil
	}
	t, err := time.Parse("15:04", text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a time of day; expected HH:MM from 00:00 to 24:00", text)
	}
	return t.Hour()*60 + t.Minute(), nil
}

// parseDays parses a list of days and ranges of days. An empty one means every day.
func parseDays(text string) (days [7]bool, err error) {
	if strings.TrimSpace(text) == "" {
		text = "sun-sat"
	}
	for part := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, to := weekday(first), weekday(last)
		if from < 0 || to < 0 {
			return days, fmt.Errorf("%q is not a day or a range of days, such as sat or mon-fri", strings.TrimSpace(part))
		}
		for n := range (to-from+7)%7 + 1 {
			days[(from+n)%7] = true
		}
	}
	return days, nil
}

// weekday returns the time.Weekday of an English name or its first three letters, or -1.
func weekday(name string) int {
	name = strings.TrimSpace(name)
	for day := range time.Saturday + 1 {
		if strings.EqualFold(name, day.String()) || strings.EqualFold(name, day.String()[:3]) {
			return int(day)
		}
	}
	return -1
}

func (w *scheduled) covers(t time.Time) bool {
	day, minute := t.Weekday(), t.Hour()*60+t.Minute()
	if w.from < w.to {
		return w.days[day] && w.from <= minute && minute < w.to
	}
	return w.days[day] && w.from <= minute || w.days[(day+6)%7] && minute < w.to
}

// largest returns the window with the largest size among those that are open at some time from now until ahead later.
// It steps through absolute time, so a change to or from daylight saving time needs no special case.
func (s *Schedule) largest(now time.Time, ahead time.Duration) (found scheduled) {
	if s == nil {
		return found
	}
	end := now.Add(min(ahead, week))
	for t := now.Truncate(time.Minute); !t.After(end); t = t.Add(time.Minute) {
		for i := range s.windows {
			if w := &s.windows[i]; w.size > found.size && w.covers(t.In(s.zone)) {
				found = *w
			}
		}
	}
	return found
}

// String returns the windows and their zone.
func (s *Schedule) String() string {
	if s == nil {
		return ""
	}
	var texts []string
	for _, w := range s.windows {
		texts = append(texts, w.text)
	}
	return fmt.Sprintf("%s (%s)", strings.Join(texts, "; "), s.zone)
}
