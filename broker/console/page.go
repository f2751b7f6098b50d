package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

const (
	pageSizeDefault = 50
	pageSizeMax     = 200
)

// Page is part of a table.
type Page[Row any] struct {
	Total int   `json:"total"` // rows that match the query
	Page  int   `json:"page"`  // from 1
	Pages int   `json:"pages"`
	Rows  []Row `json:"rows"`
}

// columns maps the JSON names of a row type to its fields.
type columns map[string][]int

// query is a parsed request for a page.
type query struct {
	page, size int
	search     string
	searched   [][]int // the text fields
	sort       []int
	descending bool
	filters    []filter
}

type filter struct {
	field []int
	value string
}

// Select returns one page of rows. The parameters are q (a substring of any text column, ignoring case), sort (a
// column, with "-" in front for descending order), page, size, and any column's name with its exact value.
// A page past the end is the last page.
func Select[Row any](rows []Row, params url.Values) (Page[Row], error) {
	q, err := parseQuery(reflect.TypeFor[Row](), params)
	if err != nil {
		return Page[Row]{}, err
	}
	type match struct {
		index int
		key   reflect.Value
	}
	var matches []match
	for i, all := 0, reflect.ValueOf(rows); i < len(rows); i++ {
		if row := all.Index(i); q.matches(row) {
			matches = append(matches, match{i, reflect.Indirect(row.FieldByIndex(q.sort))})
		}
	}
	slices.SortFunc(matches, func(a, b match) int { return cmp.Or(q.compare(a.key, b.key), a.index-b.index) })
	p := Page[Row]{Total: len(matches), Pages: max(1, (len(matches)+q.size-1)/q.size), Rows: []Row{}}
	p.Page = min(q.page, p.Pages)
	for _, m := range matches[(p.Page-1)*q.size : min(p.Page*q.size, len(matches))] {
		p.Rows = append(p.Rows, rows[m.index])
	}
	return p, nil
}

func parseQuery(row reflect.Type, params url.Values) (q query, err error) {
	q = query{page: 1, size: pageSizeDefault, sort: []int{0}}
	known := columns{}
	for _, f := range reflect.VisibleFields(row) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			known[name] = f.Index
			if f.Type.Kind() == reflect.String {
				q.searched = append(q.searched, f.Index)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		switch value := params.Get(name); name {
		case "q":
			q.search = strings.ToLower(strings.TrimSpace(value))
		case "page":
			q.page, err = parseCount(name, value, 1<<30)
		case "size":
			q.size, err = parseCount(name, value, pageSizeMax)
		case "sort":
			value, q.descending = strings.CutPrefix(value, "-")
			q.sort, err = known.field(value)
		default:
			f := filter{value: value}
			f.field, err = known.field(name)
			q.filters = append(q.filters, f)
		}
		if err != nil {
			return q, err
		}
	}
	return q, nil
}

func parseCount(name, value string, limit int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > limit {
		return 0, fmt.Errorf("invalid %s %.40q: expected a number from 1 to %d", name, value, limit)
	}
	return n, nil
}

func (c columns) field(name string) ([]int, error) {
	if c[name] == nil {
		return nil, fmt.Errorf("unknown column %.40q: expected one of %s",
			name, strings.Join(slices.Sorted(maps.Keys(c)), ", "))
	}
	return c[name], nil
}

func (q *query) matches(row reflect.Value) bool {
	for _, f := range q.filters {
		v := reflect.Indirect(row.FieldByIndex(f.field))
		if !v.IsValid() || v.Kind() == reflect.String && v.String() != f.value ||
			v.Kind() != reflect.String && fmt.Sprint(v) != f.value {
			return false
		}
	}
	return q.search == "" || slices.ContainsFunc(q.searched, func(field []int) bool {
		return strings.Contains(strings.ToLower(row.FieldByIndex(field).String()), q.search)
	})
}

// compare orders two values of a column. Unmeasured ones come last in both directions.
func (q *query) compare(a, b reflect.Value) int {
	switch {
	case !a.IsValid() && !b.IsValid():
		return 0
	case !a.IsValid():
		return 1
	case !b.IsValid():
		return -1
	case q.descending:
		a, b = b, a
	}
	switch {
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.CanFloat():
		return cmp.Compare(a.Float(), b.Float())
	}
	return strings.Compare(a.String(), b.String())
}
