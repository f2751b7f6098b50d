package modelclient

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/sim/messaging/model"
)

// The statuses of the management API that the model expects.
const (
	statusCreated      = 201
	statusNoContent    = 204
	statusUnauthorized = 401
	statusNotFound     = 404
	statusUnavailable  = 503
)

type policyBody struct {
	Pattern    string     `json:"pattern"`
	ApplyTo    string     `json:"apply-to"`
	Priority   int        `json:"priority"`
	Definition wire.Table `json:"definition"`
}

func (d *amqpDriver) encodePolicy(p *model.Policy) []byte {
	var keys arguments
	for name, value := range d.queueArguments(&p.Queue).All {
		keys.Table = keys.With(strings.TrimPrefix(string(name), "x-"), value)
	}
	keys.text("alternate-exchange", p.Alternate)
	pattern := "^" + p.Prefix + "[qx]" + p.Digit + "$"
	if p.Others {
		pattern = "^" + p.Prefix + "(?!." + p.Digit + `)[qx]\d$`
	}
	body, _ := json.Marshal(policyBody{pattern, p.ApplyTo, p.Priority, keys.Table}) // it has only strings and integers
	return body
}

// changePolicy performs a PutPolicy or a DeletePolicy, at any broker.
func (d *amqpDriver) changePolicy(op *model.AMQPOp) error {
	conn, err := d.dialHTTP(d.ManagementAddrs())
	if err != nil {
		return err
	}
	defer conn.HangUp()
	root := "/api/policies/"
	if op.Policy.Operator {
		root = "/api/operator-policies/"
	}
	login := "guest:guest"
	if d.Login != nil {
		login = d.Login.User + ":" + d.Login.Password
	}
	request := httpwire.Request{
		Method: "DELETE", Target: root + url.PathEscape(cmp.Or(d.VHost, "/")) + "/" + op.Policy.Name,
		Header: httpwire.Header{
			"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(login))},
			"Content-Type":  {"application/json"},
		},
	}
	var body []byte
	if op.Kind == model.PutPolicy {
		request.Method = "PUT"
		body = d.encodePolicy(&op.Policy)
	}
	response, err := conn.Do(request, body, 0)
	switch {
	case err != nil:
		return err
	case response.Status == statusCreated, response.Status == statusNoContent:
		d.PolicyChanges++
		return nil
	case response.Status == statusNotFound && op.Kind == model.DeletePolicy && d.ledger.WasAbandoned(op.Policy.Name):
		return nil
	// A broker learns of a new user a moment after the one that has stored it.
	case response.Status == statusUnavailable, response.Status == statusUnauthorized:
		return unserved("%s: %s", conn.Addr, response.Body)
	}
	return fmt.Errorf("%s responds with %d %s", conn.Addr, response.Status, response.Body)
}
