package controller

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/rpc"
)

// servedCall is a request to the controller, with its outcome.
type servedCall struct {
	peer              *rpc.Peer
	method            rpc.Method
	request, response []byte
	err               error
}

// logChange logs an administrative change that an operator's command has made, as brokers log the changes of their
// clients. The cluster port has no user names, so the line identifies the requester by address.
func (call servedCall) logChange(log *slog.Logger) {
	// Skip the calls of nodes (a command has no node id), and calls that certainly failed.
	if call.peer.Node >= 0 || call.err != nil && !errors.Is(call.err, ErrUnknown) {
		return
	}
	if action, detail := call.describe(); action != "" {
		log.Info("change requested by a user", "request", action, "detail", detail, "client", call.peer.Addr,
			"listener", "cluster", "confirmed", call.err == nil)
	}
}

// describe returns the name and the details of the change, or "" if the call made no administrative change. It ignores
// decoding errors, because the handler has already decoded the same request.
func (call servedCall) describe() (action, detail string) {
	switch call.method {
	case api.Upgrade:
		q, _ := api.DecodeUpgrade(call.request)
		return "UpgradeCluster", fmt.Sprintf("feature level %d", q.Level)
	case api.Leave:
		id, _ := api.DecodeID(call.request)
		return "RemoveController", fmt.Sprintf("member %x", id)
	case api.Transfer:
		id, _ := api.DecodeID(call.request)
		return "TransferLeadership", fmt.Sprintf("member %x", id)
	case api.Propose:
		result, _ := api.DecodeResult(call.response) // there is none after an unknown outcome
		if result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE {
			q, _ := api.DecodePropose(call.request)
			command, _ := metadata.DecodeCommand(q.Command)
			return describeOperatorCommand(command)
		}
	}
	return "", ""
}

func describeOperatorCommand(command *metadatapb.Command) (action, detail string) {
	switch body := command.GetBody().(type) {
	case *metadatapb.Command_Drain:
		return "DrainBroker", fmt.Sprintf("broker %d", body.Drain.GetBroker())
	case *metadatapb.Command_ForgetBroker:
		return "UnregisterBroker", fmt.Sprintf("broker %d", body.ForgetBroker.GetBroker())
	case *metadatapb.Command_SetPins:
		pins := body.SetPins
		return "SetPins", fmt.Sprintf("topic %.250q, %d partitions", pins.GetTopic(), len(pins.GetPartitions()))
	case *metadatapb.Command_AbandonWal:
		return "AbandonWAL", fmt.Sprintf("WAL %x", body.AbandonWal.GetWal())
	case *metadatapb.Command_AcceptLoss:
		return "AcceptLoss", fmt.Sprintf("stream %d", body.AcceptLoss.GetStream())
	case *metadatapb.Command_RequestAcceptance:
		r := body.RequestAcceptance
		return "AcceptLoss", fmt.Sprintf("%d objects, by %.250q", len(r.GetObjects()), r.GetOperator())
	}
	return "", ""
}
