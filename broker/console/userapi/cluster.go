package userapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/kafkaops"
)

// describedTransactionsMax keeps a DescribeTransactions request and its response within the limits of a call.
const describedTransactionsMax = 2000

type transactionRow struct {
	ID         string   `json:"id"`
	State      string   `json:"state"`
	Producer   int64    `json:"producer,string"`
	Epoch      *int64   `json:"epoch"`
	Started    *int64   `json:"started"` // Unix milliseconds
	Timeout    *float64 `json:"timeout"` // seconds
	Partitions string   `json:"partitions"`
}

func (r transactionRow) idle() bool {
	return r.State == "Empty" || strings.HasPrefix(r.State, "Complete")
}

// listTransactions describes the unfinished transactions first, and as many others as the limit leaves room for.
func listTransactions(q *request) (rows []transactionRow, _ error) {
	listed, err := q.admin.ListTransactions(q.ctx, nil, nil)
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	var unfinished, idle []string
	for _, t := range listed.Sorted() {
		row := transactionRow{ID: t.TxnID, State: t.State, Producer: t.ProducerID}
		rows = append(rows, row)
		if row.idle() {
			idle = append(idle, row.ID)
		} else {
			unfinished = append(unfinished, row.ID)
		}
	}
	ids := slices.Concat(unfinished, idle)
	described, err := q.admin.DescribeTransactions(q.ctx, ids[:min(len(ids), describedTransactionsMax)]...)
	for i := range rows {
		if t, found := described[rows[i].ID]; found && t.Err == nil {
			row, timeout := &rows[i], float64(t.TimeoutMillis)/1000
			row.State, row.Epoch, row.Started = t.State, known(int64(t.ProducerEpoch)), known(t.StartTimestamp)
			row.Timeout, row.Partitions = &timeout, formatPartitions(t.Topics)
		}
	}
	return rows, err
}

func serveQueues(q *request) error {
	result, err := q.call("", console.Call{Op: console.OpQueues, Query: q.params})
	if err != nil {
		return err
	}
	return writeJSON(q.w, result.Queues)
}

type aclRow struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Type       string `json:"type"`
	Name       string `json:"name"`
	Pattern    string `json:"pattern"`
	Host       string `json:"host"`
}

func listACLs(q *request) (rows []aclRow, _ error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(q.ctx, q.kafka)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode == kerr.SecurityDisabled.Code {
		return nil, refuse(http.StatusNotFound, "this cluster does not enforce ACLs; start every broker with --acls")
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			rows = append(rows, aclRow{
				Principal: a.Principal, Permission: camelCase(a.PermissionType.String()),
				Operation: camelCase(a.Operation.String()), Type: camelCase(r.ResourceType.String()),
				Name: r.ResourceName, Pattern: camelCase(r.ResourcePatternType.String()), Host: a.Host,
			})
		}
	}
	return rows, kafkaops.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

type quotaRow struct {
	User     string   `json:"user"`
	Client   string   `json:"client"`
	Produce  *float64 `json:"produce"`
	Fetch    *float64 `json:"fetch"`
	Requests *float64 `json:"requests"`
}

func listQuotas(q *request) (rows []quotaRow, _ error) {
	quotas, err := q.admin.DescribeClientQuotas(q.ctx, false, nil)
	for _, quota := range quotas {
		names, values := map[string]string{}, map[string]*float64{}
		for _, e := range quota.Entity {
			names[e.Type] = "(default)"
			if e.Name != nil {
				names[e.Type] = *e.Name
			}
		}
		for _, v := range quota.Values {
			values[v.Key] = &v.Value
		}
		rows = append(rows, quotaRow{
			User: names["user"], Client: names["client-id"],
			Produce: values["producer_byte_rate"], Fetch: values["consumer_byte_rate"], Requests: values["request_percentage"],
		})
	}
	return rows, err
}
