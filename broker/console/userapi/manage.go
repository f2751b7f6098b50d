package userapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/manage"
)

var manageStatus = map[manage.Code]int{
	manage.Invalid: http.StatusBadRequest, manage.Denied: http.StatusForbidden, manage.NotFound: http.StatusNotFound,
}

// managed returns the route of an operation. A change has its manage.Request as the body.
func managed(op manage.Op) route {
	return route{serve: func(q *request) (err error) {
		var r manage.Request
		if op.Changes() {
			err = readJSON(q.r, manage.RequestBytesMax, &r)
		} else {
			r, err = q.listing()
		}
		if err != nil {
			return err
		}
		r.Op = op
		result, err := kafkaops.Manage[json.RawMessage](q.ctx, q.kafka, r)
		if refused, ok := errors.AsType[*manage.Error](err); ok {
			return refuse(cmp.Or(manageStatus[refused.Code], http.StatusServiceUnavailable), "%s", refused.Text)
		} else if err != nil {
			return err
		}
		return writeJSON(q.w, result)
	}}
}

func (q *request) listing() (manage.Request, error) {
	get := q.params.Get
	size, err := strconv.Atoi(cmp.Or(get("size"), "0"))
	if err != nil {
		return manage.Request{}, refuse(http.StatusBadRequest, "invalid size %.40q: expected a number", get("size"))
	}
	return manage.Request{
		Name: get("name"), Tenant: get("tenant"), User: get("user"), Protocol: get("protocol"),
		State: manage.State(get("state")), Search: get("q"), After: get("after"), Limit: size,
		HeldBack: get("heldBack") == "true",
	}, nil
}
