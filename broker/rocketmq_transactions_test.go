package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/host"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/metadata"
)

// prepare sends a half message, and returns its commit.
func (k *rocket) prepare(body string, checkAfterSeconds int64) *pb.EndTransactionRequest {
	response := k.call("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: k.topic, Body: []byte(body), SystemProperties: &pb.SystemProperties{
			MessageId: body, MessageType: pb.MessageType_TRANSACTION,
			OrphanedTransactionRecoveryDuration: &pb.Time{Seconds: checkAfterSeconds},
		},
	}}})
	k.wire.expect(assert.Equal(k.t, rocketOK, k.statusIn(response)), "the half message is stored")
	var sent pb.SendMessageResponse
	k.must(proto.Unmarshal(response.Messages[0], &sent))
	return &pb.EndTransactionRequest{
		MessageId: body, TransactionId: sent.Entries[0].TransactionId, Resolution: pb.TransactionResolution_COMMIT,
	}
}

func (k *rocket) end(r *pb.EndTransactionRequest) string {
	return k.statusIn(k.call("EndTransaction", r))
}

// checks is a producer for some time, and returns the bodies that it is asked about.
func (k *rocket) checks(open time.Duration) (bodies []string) {
	k.open = open
	settings := &pb.Settings{Publishing: &pb.Publishing{Topics: []*pb.Resource{k.topic}}}
	for _, wire := range k.call("Telemetry", &pb.TelemetryCommand{Settings: settings}).Messages[1:] {
		var command pb.TelemetryCommand
		k.must(proto.Unmarshal(wire, &command))
		bodies = append(bodies, string(command.RecoverOrphanedTransactionCommand.Message.Body))
	}
	return bodies
}

func TestATransactionalMessageEndsOnce(t *testing.T) {
	q := queuesOn(rocketCluster(t, metadata.LevelNewest))
	var kept, dropped, open *pb.EndTransactionRequest
	q.do(q.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		k.route()
		kept, dropped, open = k.prepare("kept", 0), k.prepare("dropped", 0), k.prepare("open", 0)
		for _, id := range []string{kept.TransactionId, "", "-256", "255", "25600"} {
			wrong := &pb.EndTransactionRequest{MessageId: "open", TransactionId: id, Resolution: kept.Resolution}
			assert.Regexp(t, "^INVALID_TRANSACTION_ID", k.end(wrong))
		}
		dropped.Resolution = pb.TransactionResolution_ROLLBACK
		assert.Equal(t, rocketOK, k.end(dropped))
		k.expect(0)
		rivals := host.NewGroup(c.h, c.sc)
		for range 4 {
			rivals.Go("commit", func(*host.Scope) error {
				assert.Equal(t, rocketOK, c.to(q.broker(2)).rocket(rocketPort).end(kept))
				return nil
			})
		}
		c.must(rivals.Wait())
		k.expect(0, "kept#1")
	})
	q.restartAll()
	q.do(q.broker(2), func(c *wire) {
		k := c.rocket(rocketPort)
		assert.Equal(t, []string{"open"}, k.checks(30*time.Second))
		dropped.Resolution = pb.TransactionResolution_COMMIT
		for _, r := range []*pb.EndTransactionRequest{kept, dropped, open} {
			assert.Equal(t, rocketOK, k.end(r))
		}
		k.expect(0, "open#1")
	})
}

func TestAnOpenTransactionIsCheckedOnAnyBrokerAndThenKept(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		k.route()
		k.prepare("late", 20)
		k.prepare("a", 0)
		assert.Empty(t, k.checks(5*time.Second))
		assert.Equal(t, []string{"a"}, k.checks(10*time.Second))
		assert.Equal(t, []string{"late"}, k.checks(13*time.Second))
	})
	for i := range int32(14) {
		r.do(r.broker(1+i%2), func(c *wire) {
			assert.Equal(t, []string{"a", "late"}, c.rocket(rocketPort).checks(30*time.Second))
		})
	}
	r.do(r.broker(1), func(c *wire) {
		k := c.rocket(rocketPort)
		assert.Empty(t, k.checks(40*time.Second))
		k.expect(0)
		k.topic = &pb.Resource{Name: "TRANS_CHECK_MAX_TIME_TOPIC"}
		assert.Equal(t, wireTopic, k.expect(0, "a#1", "late#1")[0].DeadLetterQueue.GetTopic())
	})
}

func TestOnlyItsTopicsProducersSeeOrEndATransaction(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		r.keys["nobody"], _ = c.createKey("nobody")
		as := func(user string) *rocket {
			k := c.rocket(signedRocketPort)
			k.sign(r.keys[user], c.h.Wall())
			return k
		}
		root := c.rocket(rocketPort)
		root.route()
		assert.Regexp(t, "^FORBIDDEN", as("nobody").end(root.prepare("root", 0)))
		assert.Empty(t, as("nobody").checks(8*time.Second))
		as("a").route()
		ofA := as("a").prepare("a", 0)
		assert.Regexp(t, "^INVALID_TRANSACTION_ID", as("b").end(ofA))
		assert.Empty(t, as("b").checks(8*time.Second))
		assert.Equal(t, []string{"a"}, as("a").checks(30*time.Second))
		assert.Equal(t, rocketOK, as("a").end(ofA))
		as("a").expect(0, "a#1")
		root.expect(0)
	})
}
