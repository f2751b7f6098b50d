package amqp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/policy/pattern"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

const pageSizeDefault, pageSizeMax = 100, 500

// The memory of a queue or an exchange in a listing, and of a binding. A binding takes less, because it shares its text
// with the routing table, and its row is built only while it is written.
const listedRowBytes, listedBindingBytes = 2560, 160

// inventory is the objects that a client may describe in the virtual hosts of its request, except predefined ones.
type inventory struct {
	hosts     []bus.VirtualHost
	queues    []hostedQueue
	exchanges []exchangeDefinition
	bindings  []*bindingDefinition
}

type hostedQueue struct {
	bus.Info
	vhost bus.VirtualHost
}

// listingSlots bounds the listings that a broker builds at a time. One tenant gets at most half of the slots, because a
// listing can wait long for a queue's leader.
type listingSlots struct {
	all      host.Semaphore
	mu       host.Mutex
	byTenant map[string]*host.Semaphore
}

func (l *listingSlots) init(h host.Host) {
	l.all.Init(h, listingsMax)
	l.mu.Init(h)
	l.byTenant = map[string]*host.Semaphore{}
}

func (l *listingSlots) of(h host.Host, tenant string) *host.Semaphore {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byTenant[tenant] == nil {
		l.byTenant[tenant] = &host.Semaphore{}
		l.byTenant[tenant].Init(h, listingsMax/2)
	}
	return l.byTenant[tenant]
}

func (k *apiCall) beginListing() error {
	wait, cancel := k.sc.Child(k.s.h.Now().Add(apiStall))
	defer cancel()
	needed := []*host.Semaphore{k.s.listings.of(k.s.h, string(k.client.Namespace)), &k.s.listings.all}
	for _, slot := range needed[len(k.slots):] {
		if slot.Acquire(wait, 1) != nil {
			return errBusy
		}
		k.slots = append(k.slots, slot)
	}
	return nil
}

func (k *apiCall) endListing() {
	for _, slot := range k.slots {
		slot.Release(1)
	}
	k.slots = nil
}

// admitListed waits for the memory of more objects of the response.
func (k *apiCall) admitListed(bytes int) error {
	k.listedBytes += bytes
	if k.listedBytes <= max(k.listed.Bytes(), apiSmallBytes) {
		return nil
	}
	size := k.listedBytes + k.listedBytes/8
	if k.listed.Resize(k.sc, k.s.h.Now().Add(apiStall), size, size) != nil {
		return errBusy
	}
	return nil
}

// inventory lists the queues, and with withRoutes also the exchanges and those bindings that keep accepts. If keep is
// nil, it reads no bindings. It reads all virtual hosts at once, through the default one, and tells their objects apart
// by the prefixes of their names.
func (k *apiCall) inventory(withRoutes bool, keep func(bindingDefinition) bool) (inv inventory, _ error) {
	if err := k.beginListing(); err != nil {
		return inv, err
	}
	wanted := func(v bus.VirtualHost) bool { return k.vhost.Name == "" || k.vhost.Name == v.Name }
	byPrefix := map[string]bus.VirtualHost{}
	for _, v := range k.hosts.All() {
		byPrefix[queuedef.HostPrefix(v.Name)] = v
		if wanted(v) && k.hosts.Visible(v) {
			inv.hosts = append(inv.hosts, v)
		}
	}
	locate := func(name string) (_ bus.VirtualHost, strip func(string) string) {
		prefix := queuedef.HostPrefixOf(name)
		if byPrefix[prefix].Name == "" {
			prefix = ""
		}
		return byPrefix[prefix], func(name string) string { return strings.TrimPrefix(name, prefix) }
	}
	queues, err := bus.Client(k.hosts).List(k.sc, "")
	for _, q := range queues {
		if v, strip := locate(q.Name); wanted(v) {
			if err := k.admitListed(listedRowBytes); err != nil {
				return inv, err
			}
			q.Name = strip(q.Name)
			inv.queues = append(inv.queues, hostedQueue{q, v})
		}
	}
	if err != nil || !withRoutes {
		return inv, err
	}
	var refused error
	admit := func(bytes int) bool {
		if refused == nil {
			refused = k.admitListed(bytes)
		}
		return refused == nil
	}
	visit := func(e bus.Edge) {
		v, strip := locate(e.Exchange)
		e.Exchange, e.Destination = strip(e.Exchange), strip(e.Destination)
		if d := defineBinding(v.Name, e); wanted(v) && e.Name == "" && keep(d) && admit(listedBindingBytes) {
			inv.bindings = append(inv.bindings, new(d))
		}
	}
	if keep == nil {
		visit = nil
	}
	err = bus.Client(k.hosts).Routes().Walk(k.sc, func(name string, r bus.Routing) {
		v, strip := locate(name)
		declared := r.Type != "" && bus.PredefinedType(strip(name)) == "" // an MNS topic has no type
		if wanted(v) && declared && admit(listedRowBytes) {
			r.Alternate = strip(r.Alternate)
			inv.exchanges = append(inv.exchanges, defineExchange(v.Name, strip(name), r))
		}
	}, visit)
	return inv, cmp.Or(err, refused)
}

// nameFilter returns the test that the parameters name and use_regex ask for.
func (k *apiCall) nameFilter() (func(string) bool, error) {
	const patternMax = 1024
	expression := k.query.Get("name")
	if len(expression) > patternMax {
		return nil, precondition("the parameter name has at most %d bytes", patternMax)
	}
	if !k.asks("use_regex") {
		expression = regexp.QuoteMeta(expression)
	}
	expression = "(?i)" + expression
	if compiled, err := regexp.Compile(expression); err == nil {
		return compiled.MatchString, nil
	}
	// Autoscalers leave out queues with a lookahead. The patterns of policies have that, but match only bytes.
	compiled, err := pattern.Compile(expression)
	if err != nil {
		return nil, precondition("invalid parameter name: %v", err)
	}
	return compiled.Matches, nil
}

// list filters, sorts and pages rows. complete, unless nil, adds the columns that are costly.
func (k *apiCall) list(all []object, complete func([]object) error) (any, error) {
	matches, err := k.nameFilter()
	if err != nil {
		return nil, err
	}
	rows := []object{}
	for _, row := range all {
		if name, _ := row["name"].(string); matches(name) {
			rows = append(rows, row)
		}
	}
	column := k.query.Get("sort")
	if complete != nil && column != "" && column != "name" {
		if err := complete(rows); err != nil {
			return nil, err
		}
		complete = nil
	}
	slices.SortStableFunc(rows, func(a, b object) int {
		return cmp.Or(compareCells(cellOf(a, column), cellOf(b, column)), compareCells(a["vhost"], b["vhost"]),
			compareCells(a["name"], b["name"]))
	})
	if k.asks("sort_reverse") {
		slices.Reverse(rows)
	}
	result, rows, err := pageOf(k, rows, len(all))
	if err == nil && complete != nil {
		err = complete(rows)
	}
	for _, row := range rows {
		k.keepColumns(row)
	}
	return result, err
}

// cellOf returns what a row is sorted by: a column, a rate, an argument, or a field of a virtual host's metadata.
func cellOf(row object, path string) any {
	if name, isStatistic := strings.CutPrefix(path, statsColumn+"."); isStatistic {
		stats, _ := row[statsColumn].(*messageStats)
		return stats.cell(name)
	}
	name, isArgument := strings.CutPrefix(path, "arguments.")
	if !isArgument {
		return row[strings.TrimPrefix(path, "metadata.")] // the row repeats those fields
	}
	args, _ := row["arguments"].(wire.Table)
	v := args.Get(name)
	if n, isInt := v.Int(); isInt {
		return n
	}
	return string(v.Data)
}

func compareCells(a, b any) int {
	switch a := a.(type) {
	case int64:
		other, isNumber := b.(int64)
		if !isNumber { // a row without the argument goes first
			return 1
		}
		return cmp.Compare(a, other)
	case string:
		if _, isNumber := b.(int64); isNumber {
			return -1
		}
		other, _ := b.(string)
		return cmp.Compare(a, other)
	case float64:
		other, _ := b.(float64)
		return cmp.Compare(a, other)
	case json.RawMessage:
		other, _ := b.(json.RawMessage)
		return slices.Compare(a, other)
	case bool:
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	}
	return 0
}

// pageOf applies the parameters page and page_size. It returns the response, and the rows that are in it.
func pageOf[Row any](k *apiCall, rows []Row, total int) (any, []Row, error) {
	if !k.query.Has("page") {
		return rows, rows, nil
	}
	page, _ := strconv.Atoi(k.query.Get("page")) // other text is out of range
	size, _ := strconv.Atoi(cmp.Or(k.query.Get("page_size"), strconv.Itoa(pageSizeDefault)))
	if size < 1 || size > pageSizeMax {
		return nil, nil, precondition("page_size must be from 1 to %d", pageSizeMax)
	}
	pages := (len(rows) + size - 1) / size
	if page < 1 || page > max(pages, 1) {
		return nil, nil, precondition("page_out_of_range: page must be from 1 to %d", max(pages, 1))
	}
	items := rows[(page-1)*size : min(page*size, len(rows))]
	return object{
		"items": items, "item_count": len(items), "filtered_count": len(rows), "total_count": total,
		"page": page, "page_count": pages, "page_size": size,
	}, items, nil
}

// keepColumns applies the parameter columns. A path with dots keeps the whole of its first part.
func (k *apiCall) keepColumns(row object) {
	if !k.query.Has("columns") {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(row)) {
		if !k.keepsColumn(name) {
			delete(row, name)
		}
	}
}

func (k *apiCall) keepsColumn(name string) bool {
	columns := "," + k.query.Get("columns") + ","
	return columns == ",," || strings.Contains(columns, ","+name+",") || strings.Contains(columns, ","+name+".")
}
