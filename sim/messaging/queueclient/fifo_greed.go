package queueclient

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

// LoadFIFO creates a FIFO queue and sends it a batch whose deduplication ids follow from a number. It reports whether
// the broker had the memory for them. The requests enter no history.
func LoadFIFO(conn host.Conn, queue string, number int) (admitted bool, _ error) {
	client := simhttp.NewClient(conn)
	call := func(action string, req request) (admitted bool, _ error) {
		head := sqsRequest(action)
		head.Host = "weir"
		body, _ := json.Marshal(req) // strings cannot fail
		resp, err := client.Do(head, body)
		if err != nil || bytes.Contains(resp.Body, []byte("--memory")) {
			return false, err
		}
		var result response
		if resp.Status >= 300 || json.Unmarshal(resp.Body, &result) != nil || len(result.Failed) > 0 {
			return false, fmt.Errorf("%s: status %d: %s", action, resp.Status, resp.Body)
		}
		return true, nil
	}
	created, err := call("CreateQueue", request{QueueName: queue, Attributes: map[string]string{"FifoQueue": "true"}})
	if !created {
		return false, err
	}
	send := request{QueueURL: "http://weir/000000000000/" + queue}
	for i := range batchMax {
		id := fmt.Sprint(number*batchMax + i)
		send.Entries = append(send.Entries, entry{ID: id, MessageBody: "x", MessageGroupID: "g", DeduplicationID: id})
	}
	return call("SendMessageBatch", send)
}
