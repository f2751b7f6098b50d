package manage

import (
	"cmp"
	"slices"
	"strings"
)

// Row is an element of a listing, which is ordered by distinct keys.
type Row interface{ Key() string }

// Page is part of a listing. A row that exists from the first page to the last is on exactly one of them.
type Page[R Row] struct {
	Rows     []R      `json:"rows"`
	Total    int      `json:"total"`              // of matching rows, on all pages
	Next     string   `json:"next,omitempty"`     // empty on the last page
	Warnings []string `json:"warnings,omitempty"` // what the listing may lack
}

// Pager selects a Page from rows in any order, with memory for two pages.
type Pager[R Row] struct {
	search, after string
	limit, total  int
	kept          []keyed[R]
	last          string // unless empty, rows beyond this key exist and are on later pages
}

type keyed[R Row] struct {
	key string
	row R
}

// NewPager returns a Pager for the page that a request asks for.
func NewPager[R Row](r *Request) *Pager[R] {
	return &Pager[R]{search: strings.ToLower(r.Search), after: r.After, limit: min(cmp.Or(r.Limit, RowsMax), RowsMax)}
}

// Matches reports whether one of a row's texts contains Request.Search.
func (p *Pager[R]) Matches(texts ...string) bool {
	return p.search == "" ||
		slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(strings.ToLower(s), p.search) })
}

// Add counts a row if one of its texts matches, and keeps it if it may be on the page.
func (p *Pager[R]) Add(row R, texts ...string) {
	if p.Matches(texts...) {
		p.AddLazily(row.Key(), func() R { return row })
	}
}

// AddLazily counts a matching row, and builds it only if it may be on the page.
func (p *Pager[R]) AddLazily(key string, build func() R) {
	p.total++
	if key <= p.after || p.last != "" && key > p.last {
		return
	}
	p.kept = append(p.kept, keyed[R]{key, build()})
	if len(p.kept) >= 2*p.limit {
		p.trim()
	}
}

// Merge adds another Pager's page for the same request.
func (p *Pager[R]) Merge(part Page[R]) {
	for _, row := range part.Rows {
		p.AddLazily(row.Key(), func() R { return row })
	}
	p.total += part.Total - len(part.Rows)
	p.last = cmp.Or(p.last, part.Next)
}

func (p *Pager[R]) trim() {
	slices.SortFunc(p.kept, func(a, b keyed[R]) int { return strings.Compare(a.key, b.key) })
	if len(p.kept) > p.limit {
		p.kept = p.kept[:p.limit]
		p.last = p.kept[p.limit-1].key
	}
}

// Page returns the result.
func (p *Pager[R]) Page(warnings ...string) Page[R] {
	p.trim()
	page := Page[R]{Rows: make([]R, len(p.kept)), Total: p.total, Next: p.last, Warnings: warnings}
	for i, k := range p.kept {
		page.Rows[i] = k.row
	}
	return page
}
