package broker_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/observe/console"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// revocations are the ways in which ann loses a right.
var revocations = map[string]func(scene){
	"nothing":  func(scene) {},
	"topic":    func(s scene) { s.rule("deny ann TOPIC *") },
	"group":    func(s scene) { s.rule("deny ann GROUP *") },
	"share":    func(s scene) { s.rule("deny ann GROUP mqtt:$share/g") },
	"subtopic": func(s scene) { s.rule("deny ann TOPIC mqtt:jobs/#") },
	"grant": func(s scene) {
		s.rule("allow ann GROUP mqtt:…", "allow ann TOPIC mqtt:dev/%u/#")
		s.revoke(new("*"))
	},
	"key": func(s scene) {
		deletion := kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: "ann"}
		deletion.UnknownTags.Set(broker.AccessKeyTag, []byte(s.g.key.id))
		s.deleteCredential(deletion)
	},
	"user": func(s scene) {
		s.deleteCredential(kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: "ann", Mechanism: 1})
	},
	"tenant": func(s scene) {
		s.changePayer("a", tenant.Create, setting(tenant.UserKeyPrefix+"ann", string(tenant.FullAccess)))
	},
}

func (s scene) deleteCredential(deletions ...kmsg.AlterUserSCRAMCredentialsRequestDeletion) {
	req := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions}
	assert.Empty(s.t, errorCodesOf(ask[kmsg.Response](s.wire, req)))
}

// lastingWork is everything that acts for a user after its request was authorized, by its row in the manual. begin
// starts it for ann. The function that it returns reports whether the work goes on, and otherwise asserts that the
// messages are still there for others.
var lastingWork = []struct {
	name             string
	endedBy, outlast string // keys of revocations
	begin            func(scene) (goesOn func() bool)
}{
	{"Console session", "user tenant", "nothing", beginConsoleSession},
	{"Waiting Kafka fetch", "topic user tenant", "key", beginFetch},
	{"Waiting share fetch", "topic group", "nothing", beginShareFetch},
	{"Waiting SQS, MNS or gRPC receive", "topic grant key user tenant", "nothing", beginReceive},
	{"Waiting remoting pull", "topic group key", "nothing", beginPull},
	{"AMQP consumer", "topic user", "key", beginAMQPConsumer},
	{"gRPC push consumer", "topic group key", "nothing", beginPushConsumer},
	{"Remoting group member", "group key user", "nothing", beginRemotingMember},
	{"Transaction check", "topic key", "nothing", beginTransactionChecks},
	{"MQTT session", "group user", "key", beginMQTTSession},
	{"MQTT subscription", "subtopic", "nothing", beginMQTTSubscription},
	{"Shared MQTT subscription", "share subtopic grant", "nothing", beginSharedSubscription},
	{"MQTT will", "topic user", "group", beginWill},
	{"Delayed MQTT will", "topic user tenant", "key", beginDelayedWill},
	{"Move task", "topic user tenant", "key", beginMoveTask},
	{"Kafka group member", "", "group", beginKafkaMember},
	{"Remoting queue lock", "", "key", beginQueueLock},
	{"Delayed message", "", "topic user", beginDelayedMessage},
	{"Dead-letter policy or binding", "", "topic user", beginDeadLetters},
}

func TestARevocationTakesEffectWithinTwoSeconds(t *testing.T) {
	manual, err := os.ReadFile("../docs/reference/access-control.md")
	require.NoError(t, err)
	for _, work := range lastingWork {
		assert.True(t, strings.Contains(string(manual), "| "+work.name+" |"), "the manual lists %q", work.name)
		for revoked := range strings.FieldsSeq(work.endedBy + " " + work.outlast) {
			t.Run(work.name+"/"+revoked, func(t *testing.T) {
				newGuardedTopic(t).play(func(s scene) {
					goesOn := work.begin(s)
					revocations[revoked](s.elsewhere())
					s.wait(2 * time.Second)
					assert.Equal(t, slices.Contains(strings.Fields(work.outlast), revoked), goesOn())
				})
			})
		}
	}
}

// newGuardedTopic gives ann every right, and plays at the leader of wireTopic.
func newGuardedTopic(t *testing.T) *guarded {
	g := newGuarded(t, metadata.LevelNewest)
	g.play(func(s scene) {
		s.rule("allow ann TOPIC *", "allow ann GROUP *")
		s.topic(wireTopic, 1)
		s.wait(100 * time.Millisecond)
	})
	g.via = g.owner()
	return g
}

func (s scene) sendSecret() { s.rocket(rocketPort).sendAll("secret") }

func (s scene) operatorOnRemoting() *remoter { return s.remoter(s.g.via, "operator") }

// The console ends a session when the stamp of its account changes.
func beginConsoleSession(s scene) func() bool {
	stamp := func() (stamp string) {
		m := s.g.via
		m.on(0, func(sc *host.Scope) {
			stamp = m.b.ConsoleCall(sc, &console.Call{Op: console.OpCheck, User: "ann"}).Account.Stamp
		})
		s.wait(time.Millisecond)
		return stamp
	}
	atLogin := stamp()
	return func() bool { return stamp() == atLogin }
}

func (s scene) getsSecret(c *wire) func() bool {
	s.wait(time.Second)
	return func() bool {
		s.sendSecret()
		return c.hears("secret", time.Second)
	}
}

func beginFetch(s scene) func() bool {
	ann := s.annOnKafka()
	req := fetchOf(0)
	req.MaxWaitMillis = 20_000
	ann.send(req)
	return s.getsSecret(ann)
}

func (s scene) groupCoordinator() scene {
	s.startGroupCoordinator()
	return scene{s.to(s.g.broker(s.coordinatorFrom("g"))), s.g}
}

func beginShareFetch(s scene) func() bool {
	untilNoError[kmsg.Response](s.groupCoordinator().annOnKafka(), &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{wireTopic},
	})
	ann := s.annOnKafka()
	id := ask[*kmsg.MetadataResponse](ann, metadataOf(12, false, wireTopic)).Topics[0].TopicID
	ann.send(&kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("g"), MemberID: new("m"), MaxWaitMillis: 20_000, MaxBytes: 1 << 20, MaxRecords: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	})
	return s.getsSecret(ann)
}

func beginReceive(s scene) func() bool {
	var got []bus.Delivery
	s.asAnn(func(c bus.Client, sc *host.Scope) {
		got, _ = c.Receive(sc, s.g.queue, bus.Receive{Max: 1, Wait: new(20 * time.Second)})
	})
	return func() bool {
		s.sendSecret()
		s.wait(time.Second)
		left := s.web(sqsPort).receive(wireTopic, `,"AttributeNames":["All"]`)
		assert.Len(s.t, left, 1-len(got))
		for _, m := range left {
			assert.Equal(s.t, "1", m.Attributes["ApproximateReceiveCount"])
		}
		return len(got) > 0
	}
}

func beginPull(s scene) func() bool {
	ann := s.annOnRemoting()
	ann.call(11, noResponse, "", "queueOffset=0", "sysFlag=6", "suspendTimeoutMillis=20000")
	return s.getsSecret(ann.wire)
}

func beginAMQPConsumer(s scene) func() bool {
	s.sendSecret()
	ann := s.annOnAMQP()
	ann.call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: wireTopic})
	ann.await(amqpwire.BasicDeliver)
	return func() bool { return len(s.web(sqsPort).receive(wireTopic, "")) == 0 }
}

func beginPushConsumer(s scene) func() bool {
	s.sendSecret()
	ann := s.annOnGRPC()
	ann.push = true
	ann.expect(2, "secret#1")
	return func() bool {
		other := s.rocket(rocketPort)
		return other.statusIn(other.call("ReceiveMessage", other.receiveRequest(0))) != rocketOK
	}
}

func beginRemotingMember(s scene) func() bool {
	s.annOnRemoting().subscribe("*", 1)
	return s.listsAnn()
}

func (s scene) listsAnn() func() bool {
	other := s.operatorOnRemoting()
	other.subscribe("*", 1)
	isListed := func() bool { return strings.Contains(string(other.call(38, 0, "").Body), `"ann"`) }
	assert.True(s.t, isListed())
	return isListed
}

func beginTransactionChecks(s scene) func() bool { return s.isAskedToCheck(s.annOnRemoting()) }

func (s scene) isAskedToCheck(ann *remoter) func() bool {
	ann.call(34, 0, `{"clientID":"ann","producerDataSet":[{"groupName":"`+wireTopic+`"}]}`)
	return func() bool {
		other := s.rocket(rocketPort)
		commit := other.prepare("secret", 1)
		asked := ann.hears("secret", 8*time.Second)
		assert.Equal(s.t, rocketOK, other.end(commit))
		other.expect(1, "secret#1")
		return asked
	}
}

func (s scene) reachesDevice(d mqttDevice) bool {
	s.device(mqttPort, "sender", "").publish("jobs/a", "secret")
	return d.hears("secret", time.Second)
}

func beginMQTTSubscription(s scene) func() bool {
	ann := s.device(payingMQTTPort, "d", "").subscribe("jobs/#")
	return func() bool { return s.reachesDevice(ann) }
}

func beginMQTTSession(s scene) func() bool {
	isServed := beginMQTTSubscription(s)
	return func() bool {
		served := isServed()
		assert.True(s.t, s.device(mqttPort, "d", "").hears("secret", time.Second), "the session keeps the message")
		return served
	}
}

func beginSharedSubscription(s scene) func() bool {
	const filter = "$share/g/jobs/#"
	ann := s.device(payingMQTTPort, "d", "").subscribe(filter)
	return func() bool {
		served := s.reachesDevice(ann)
		assert.Equal(s.t, !served, s.device(mqttPort, "other", "").subscribe(filter).hears("secret", time.Second))
		return served
	}
}

func beginWill(s scene) func() bool {
	reader := s.device(mqttPort, "reader", "").subscribe("jobs/#")
	ann := s.device(payingMQTTPort, "d", mqttWill(0))
	return func() bool {
		ann.close()
		return reader.hears("secret", 2*time.Second)
	}
}

func beginDelayedWill(s scene) func() bool {
	reader := s.device(mqttPort, "reader", "").subscribe("jobs/#")
	s.device(payingMQTTPort, "d", mqttWill(4)).idle(time.Second)
	return func() bool { return reader.hears("secret", 4*time.Second) }
}

// declareSource has ann create the queue "source", whose dead letters move to wireTopic.
func (s scene) declareSource() {
	s.asAnn(func(c bus.Client, sc *host.Scope) {
		set := bus.DefaultSettings()
		set.DeadLetter = bus.DeadLetter{Queue: wireTopic, MaxReceives: 1}
		_, _, err := c.Declare(sc, "source", set)
		assert.NoError(s.t, err)
	})
}

func beginMoveTask(s scene) func() bool {
	const count = 8
	s.declareSource()
	s.rocket(rocketPort).sendAll(numbered(count)...)
	s.asAnn(func(c bus.Client, sc *host.Scope) {
		assert.NoError(s.t, errorOf(bus.DeadLetters(c).StartMove(sc, wireTopic, "source", 1)))
	})
	take := func(queue string) int { return len(s.web(sqsPort).receive(queue, `,"MaxNumberOfMessages":10`)) }
	return func() bool {
		early := take("source")
		s.wait(2 * count * time.Second)
		late := take("source")
		assert.Equal(s.t, count, early+late+take(wireTopic))
		return late > 0
	}
}

func beginKafkaMember(s scene) func() bool {
	coordinator := s.groupCoordinator()
	ann := coordinator.annOnKafka()
	beat := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{wireTopic},
	}
	beat.MemberEpoch = untilNoError[*kmsg.ShareGroupHeartbeatResponse](ann, beat).MemberEpoch
	isMember := func() bool {
		describe := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}
		return len(ask[*kmsg.ShareGroupDescribeResponse](coordinator.wire, describe).Groups[0].Members) > 0
	}
	return func() bool {
		stays := isMember()
		for range 5 {
			assert.NotEmpty(s.t, errorCodesOf(ask[kmsg.Response](ann, beat)))
			s.wait(10 * time.Second)
		}
		assert.False(s.t, isMember(), "its session has timed out")
		return stays
	}
}

func beginQueueLock(s scene) func() bool {
	assert.True(s.t, s.annOnRemoting().locks())
	return func() bool {
		held := !s.operatorOnRemoting().locks()
		s.wait(time.Minute)
		assert.True(s.t, s.operatorOnRemoting().locks(), "the lock has run out")
		return held
	}
}

func (s scene) topicGetsAMessage() bool {
	return len(s.web(sqsPort).receive(wireTopic, `,"WaitTimeSeconds":10`)) == 1
}

func beginDelayedMessage(s scene) func() bool {
	s.annOnRemoting().call(10, 0, "confirmed", "properties=TIMER_DELAY_SEC\x015")
	return s.topicGetsAMessage
}

func beginDeadLetters(s scene) func() bool {
	s.declareSource()
	s.annOnAMQP().call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: "source", Exchange: "amq.fanout"})
	return func() bool {
		s.createKey("bob")
		s.rule("allow bob TOPIC exchange:amq.fanout")
		amqpConn{s.web(amqpPort).wire}.logIn("bob").publish("amq.fanout", "")
		assert.Len(s.t, s.web(sqsPort).receive("source", `,"WaitTimeSeconds":2,"VisibilityTimeout":1`), 1)
		assert.Empty(s.t, s.web(sqsPort).receive("source", `,"WaitTimeSeconds":3`))
		return s.topicGetsAMessage()
	}
}

func TestARemotingConnectionOutlivesTheKeyThatItHasReplaced(t *testing.T) {
	newGuardedTopic(t).play(func(s scene) {
		ann := s.annOnRemoting()
		ann.subscribe("*", 1)
		isListed := s.listsAnn()
		isAsked := s.isAskedToCheck(ann)
		ann.key, _ = s.createKey("ann")
		ann.call(105, 0, "")
		revocations["key"](s)
		s.wait(2 * time.Second)
		assert.True(t, isListed())
		assert.True(t, isAsked())
	})
}

func TestASharedMessageGoesToAMemberThatMayReadIt(t *testing.T) {
	for _, sameBroker := range []bool{true, false} {
		newGuardedTopic(t).play(func(s scene) {
			const filter = "$share/g/jobs/#"
			ann := s.device(payingMQTTPort, "d", "").subscribe(filter)
			s.rule("deny ann TOPIC mqtt:jobs/a")
			if !sameBroker {
				s = s.elsewhere()
			}
			other := s.device(mqttPort, "other", "").subscribe(filter)
			for range 6 {
				assert.True(t, s.reachesDevice(other), "on the same broker: %t", sameBroker)
			}
			assert.False(t, ann.hears("secret", time.Second))
		})
	}
}

func TestAWillIsAuthorizedAfterItsBrokerHasCrashed(t *testing.T) {
	for _, revoked := range []string{"nothing", "topic"} {
		g := newGuardedTopic(t)
		g.play(func(s scene) {
			s.device(mqttPort, "reader", "").subscribe("jobs/#")
			s.device(payingMQTTPort, "d", mqttWill(0))
			revocations[revoked](s)
		})
		g.restartAll()
		g.play(func(s scene) {
			assert.Equal(t, revoked == "nothing", s.device(mqttPort, "reader", "").hears("secret", 10*time.Second))
		})
	}
}
