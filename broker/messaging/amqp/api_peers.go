package amqp

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	methodReport = rpc.BulkMethod | 117 // a peerRequest; a peerResponse

	// peerTimeout leaves time to respond without a silent broker before KEDA gives up, after 3 s.
	peerTimeout = 2 * time.Second
	peersAtOnce = 8
	// subjectsAtOnce subjects fit peerRequestMax even if JSON has to escape every byte of their names.
	subjectsAtOnce = 256
	peerRequestMax = 1 << 20
)

// peerRequest asks a broker about its own AMQP clients (docs/internals/format/amqp-management.md). The caller has
// authorized it.
type peerRequest struct {
	Subjects []subject    `json:"subjects,omitempty"`
	Clients  *clientQuery `json:"clients,omitempty"`
	Alarms   bool         `json:"alarms,omitempty"`
}

type peerResponse struct {
	Readings []reading  `json:"readings,omitempty"` // one for each subject
	Clients  clientPage `json:"clients,omitzero"`
	Alarms   alarms     `json:"alarms,omitempty"`
}

var errSilentPeer = errors.New("did not respond")

// Register makes a server respond to other brokers.
func (s *Server) Register(server *rpc.Server) { server.Handle(s.peerEndpoint()) }

func (s *Server) peerEndpoint() rpc.Endpoint {
	const callsMax = 32
	return rpc.Endpoint{
		Method: methodReport, Name: "broker.amqp.report", Handler: s.servePeer, Concurrency: callsMax,
		RequestMax: peerRequestMax,
	}
}

func (s *Server) servePeer(_ *host.Scope, _ *rpc.Peer, body []byte) ([]byte, error) {
	request, err := decodePeerRequest(body)
	if err != nil {
		return nil, err
	}
	response := peerResponse{Readings: s.traffic.read(request.Subjects)}
	if request.Clients != nil {
		response.Clients = s.directory.serve(request.Clients)
	}
	if request.Alarms {
		response.Alarms = s.ownAlarms()
	}
	return json.Marshal(response)
}

func decodePeerRequest(body []byte) (request peerRequest, _ error) {
	if err := json.Unmarshal(body, &request); err != nil {
		return request, err
	}
	if len(request.Subjects) > subjectsAtOnce {
		return request, fmt.Errorf("a request has at most %d subjects", subjectsAtOnce)
	}
	return request, nil
}

func (s *Server) ask(sc *host.Scope, broker int32, request peerRequest) (response peerResponse, _ error) {
	body, _ := json.Marshal(request) // it has only strings and integers
	body, err := s.deps.Member.Call(sc, callsite.ManageGather, s.h.Now().Add(peerTimeout), broker, s.peerEndpoint(), body)
	if err != nil || json.Unmarshal(body, &response) != nil || len(response.Readings) != len(request.Subjects) {
		return response, errSilentPeer // err names addresses that the user need not know
	}
	return response, nil
}

// eachBroker calls visit for all live brokers, several at a time. A broker that does not respond is named in a Warning
// header, and not asked again during the request. Failing instead would blind autoscalers whenever any broker dies.
func (k *apiCall) eachBroker(visit func(sc *host.Scope, broker int32) error) error {
	brokers := k.s.deps.Member.Brokers()
	silent := make([]bool, len(brokers))
	err := fanout.Each(k.sc, k.s.h, len(brokers), peersAtOnce, func(sc *host.Scope, i int) error {
		if slices.Contains(k.silent, brokers[i].ID) {
			return nil
		}
		err := visit(sc, brokers[i].ID)
		silent[i] = errors.Is(err, errSilentPeer)
		if silent[i] {
			return nil
		}
		return err
	})
	for i, broker := range brokers {
		if silent[i] {
			k.silent = append(k.silent, broker.ID)
			k.warn(fmt.Sprintf("broker %d did not respond, so its clients are missing", broker.ID))
		}
	}
	return err
}

// requireAllBrokers fails if eachBroker has missed one.
func (k *apiCall) requireAllBrokers() error {
	if len(k.silent) > 0 {
		return fmt.Errorf("broker %d %w; try again", k.silent[0], errSilentPeer)
	}
	return nil
}

func (k *apiCall) warn(text string) { k.setHeader("Warning", fmt.Sprintf("199 weir %q", text)) }
