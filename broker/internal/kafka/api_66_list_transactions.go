package kafka

import (
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/host"
)

const idPatternBytesMax = 4 << 10

// ListTransactions (key 66), v0–2.
//
// Behavior: lists the transactional ids that this broker coordinates and that pass every filter.
//
// Version notes: v1 duration filter; v2 an RE2 pattern of at most 4 KiB that must match the whole id.
func handleListTransactions(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ListTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	matches, valid := transactionalIDMatcher(req.TransactionalIDPattern)
	if !valid {
		resp.ErrorCode = int16(codeInvalidRegularExpression)
		return encode(c, resp), nil
	}
	var states []string
	for _, name := range once(req.StateFilters, func(name *string) string { return *name }) {
		if slices.Contains(txn.StatusNames, name) {
			states = append(states, name)
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	if c.onFallback() {
		return encode(c, resp), nil
	}
	slices.Sort(req.ProducerIDFilters)
	list, err := listReserved(c, s.Transactions.List)
	if err != nil {
		return reply{}, err
	}
	resp.ErrorCode = int16(list.code)
	now := s.h.Wall().UnixMilli()
	for _, e := range list.entries {
		_, wanted := slices.BinarySearch(req.ProducerIDFilters, e.Producer.ID)
		switch {
		case len(req.ProducerIDFilters) > 0 && !wanted:
		case len(req.StateFilters) > 0 && !slices.Contains(states, e.Status.String()):
		case c.version >= 1 && req.DurationFilterMillis >= 0 && now-e.StartMs <= req.DurationFilterMillis:
		case matches(c.identity.Namespace.Strip(e.ID)):
			resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: e.ID, ProducerID: e.Producer.ID, TransactionState: e.Status.String(),
			})
		}
	}
	return encode(c, resp), nil
}

func transactionalIDMatcher(pattern *string) (matches func(id string) bool, valid bool) {
	if pattern == nil || *pattern == "" {
		return func(string) bool { return true }, true
	}
	if len(*pattern) > idPatternBytesMax {
		return nil, false
	}
	re, err := regexp.Compile(*pattern)
	if err != nil {
		return nil, false
	}
	re.Longest()
	return func(id string) bool { return slices.Equal(re.FindStringIndex(id), []int{0, len(id)}) }, true
}
