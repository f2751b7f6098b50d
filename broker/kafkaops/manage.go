package kafkaops

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/manage"
)

// Manage sends a request whose result is a T. It never repeats a change: a second purge would take newer messages.
func Manage[T any](ctx context.Context, client *kgo.Client, r manage.Request) (none T, _ error) {
	var via kmsg.Requestor = client
	if r.Op.Changes() {
		probe := client.RequestSharded(ctx, kmsg.NewPtrDescribeClusterRequest())[0]
		if probe.Err != nil {
			return none, probe.Err
		}
		via = client.Broker(int(probe.Meta.NodeID))
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(manage.Tag, r.Encode())
	resp, err := req.RequestWith(ctx, via)
	if err != nil && r.Op.Changes() {
		err = fmt.Errorf("%w; the change may have taken effect", err)
	}
	if err != nil {
		return none, err
	}
	if err := ResponseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return none, err
	}
	var body []byte
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == manage.Tag {
			body = value
		}
	})
	if body == nil {
		return none, manage.Errorf(manage.NeedsUpgrade,
			"the broker does not support this; upgrade every node to this release, then run weir cluster upgrade")
	}
	return manage.DecodeResponse[T](body)
}

// PurgeTopic removes the data of the deleted topics with a name, and returns those. id may be empty. A broker that
// knows no such request, as Kafka's, has kept nothing.
func PurgeTopic(ctx context.Context, client *kgo.Client, name, id string) ([]manage.DeletedTopic, error) {
	purged, err := Manage[[]manage.DeletedTopic](ctx, client, manage.Request{Op: manage.PurgeTopic, Name: name, ID: id})
	refusal, refused := errors.AsType[*manage.Error](err)
	if refused && refusal.Code == manage.NeedsUpgrade {
		return nil, nil
	}
	return purged, err
}
