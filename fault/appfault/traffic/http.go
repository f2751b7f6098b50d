package traffic

import (
	"bytes"
	"regexp"

	"github.com/weirmq/weir/fault/appfault"
)

// http reads the calls of SQS and MNS. It needs no frames, because a client writes the header of a request at once.
type http struct{}

// httpSearched has room for the header of a signed request.
const httpSearched = 4 << 10

// sqsActions precede the name of a call, in the header of the JSON protocol and in the form of the query protocol.
var sqsActions = [][]byte{[]byte("AmazonSQS."), []byte("Action=")}

// sqsCalls are prefixes, so they also stand for the calls on batches.
var sqsCalls = []struct {
	name    string
	moments appfault.Moments
}{
	{"SendMessage", appfault.Send}, {"ReceiveMessage", appfault.Poll}, {"DeleteMessage", appfault.Ack},
	{"CreateQueue", appfault.SetUp}, {"DeleteQueue", appfault.SetUp}, {"PurgeQueue", appfault.SetUp},
	{"SetQueueAttributes", appfault.SetUp},
}

var mnsCall = regexp.MustCompile(`^([A-Z]+) /(?:queues|topics)/[^/ ]+(/messages)?`)

var mnsMoments = map[string]appfault.Moments{"POST": appfault.Send, "GET": appfault.Poll, "DELETE": appfault.Ack}

func (http) request(data []byte) appfault.Moments {
	data = data[:min(len(data), httpSearched)]
	if call := mnsCall.FindSubmatch(data); call != nil {
		if call[2] == nil {
			return appfault.SetUp
		}
		return mnsMoments[string(call[1])]
	}
	for _, action := range sqsActions {
		_, name, _ := bytes.Cut(data, action)
		for _, call := range sqsCalls {
			if bytes.HasPrefix(name, []byte(call.name)) {
				return call.moments
			}
		}
	}
	return 0
}

func (http) response(data []byte) appfault.Moments {
	if bytes.Contains(data, []byte(`"ReceiptHandle"`)) || bytes.Contains(data, []byte("<ReceiptHandle>")) {
		return appfault.Delivery
	}
	return 0
}
