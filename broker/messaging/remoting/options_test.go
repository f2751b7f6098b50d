package remoting_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

// remotingOptions has what RocketMQ 5.5.0 knows in the requests that weir serves, besides the names of topics, queues,
// groups and clients.
var remotingOptions = []optiontable.Row{
	optiontable.Disregards(
		"They route a request among RocketMQ's brokers and proxies. Every weir broker serves every queue",
		"any.bname=b any.lo=true any.oway=false any.ReqT=0 send.n=b pull.requestSource=1 pull.proxyFrowardClientId=c "+
			"lock.onlyThisBroker=true"),
	optiontable.Disregards("As in RocketMQ's broker, only a namespace that is part of a name counts",
		`any.ns=shop any.nsd=true check.namespace="shop"`),
	optiontable.Disregards("Routes are always standard JSON", "route.acceptStandardJsonOnly=true"),
	optiontable.Disregards("weir has no units", "send.unitMode=true sendBack.unitMode=true consumer.unitMode=true"),
	optiontable.Honours("A send's short names `a` to `m` mean the same as the long ones", []optiontable.Trial{
		{"send.queueId=2", "^send Success.*queueId:2"}, {"send.bornTimestamp=77", "born=77"}, {"send.flag=9", "flag=9"},
		{"send.reconsumeTimes=5", "retries=5"}, {"send.batch=TRUE", "^send MessageIllegal.*batch"},
		{"send.properties=a\x01b", "a=b;"}, {"resend.maxReconsumeTimes=0", "^dead Success.*copy"},
		{"half.producerGroup=?", "^half InvalidParameter.*producer group"},
	}),
	optiontable.Disregards("The request for a route has created the topic by then",
		"send.defaultTopic=x send.defaultTopicQueueNums=9"),
	optiontable.Honours("Compression (1), with its codec in 0x700", []optiontable.Trial{
		{"send.sysFlag=1", "^send MessageIllegal.*zlib"}, {"send.sysFlag=257", "^send MessageIllegal.*lz4"},
		{"send.sysFlag=513", "^send MessageIllegal.*decompress"},
	}),
	optiontable.Disregards("Several tags (2), committed (8) and IPv6 hosts (16, 32) describe RocketMQ's storage",
		"send.sysFlag=2 send.sysFlag=8 send.sysFlag=16 send.sysFlag=32"),
	optiontable.Refuses(
		"Prepared (4) or rolled back (12) without `TRAN_MSG`, which RocketMQ would never deliver; inner batches "+
			"(64, 128)", []optiontable.Trial{
			{"send.sysFlag=4", "^send MessageIllegal"}, {"send.sysFlag=12", "^send MessageIllegal"},
			{"send.sysFlag=64", "^send RequestCodeNotSupported"}, {"send.sysFlag=128", "^send RequestCodeNotSupported"},
		}),
	optiontable.Honours("Delays. `TIMER_OUT_MS` marks a timer that has run already", []optiontable.Trial{
		{"property.DELAY=9", onlySecond}, {"property.TIMER_DELAY_SEC=600", onlySecond},
		{"property.TIMER_DELAY_MS=600000\x02DELAY\x01-1", onlySecond},
		{"property.TIMER_DELIVER_MS=99999999999999", "^send MessageIllegal.*7 days"},
		{"property.TIMER_OUT_MS=1\x02TIMER_DELAY_SEC\x01600", "^pull Success.*first.*TIMER_OUT_MS"},
	}),
	optiontable.Honours(
		"Transactions. Without `PGROUP` the send's group counts, and without `UNIQ_KEY` the broker makes an id",
		[]optiontable.Trial{
			{"property.TRAN_MSG=True", onlySecond},
			{"property.PGROUP=?\x02TRAN_MSG\x01true", "^send InvalidParameter.*producer group"},
			{"property.CHECK_IMMUNITY_TIME_IN_SECONDS=soon\x02TRAN_MSG\x01true", "^send MessageIllegal.*IMMUNITY"},
			{"end.commitOrRollback=12", "^max Success.*offset:2"}, {"end.commitLogOffset=x", "^end InvalidParameter"},
			{"end.msgId=other", "^end InvalidParameter"}, {"end.transactionId=other", "^end InvalidParameter"},
		}),
	optiontable.Disregards("The position and the id identify a transaction",
		"end.topic=x end.producerGroup=x end.tranStateTableOffset=9 end.fromTransactionCheck=true"),
	optiontable.Honours("See [Topics and messages](../use/rocketmq-remoting.md#topics-and-messages)", []optiontable.Trial{
		{"property.TAGS=t", "TAGS=t;"}, {"property.KEYS=a b", "KEYS=a b;"}, {"property.UNIQ_KEY=u", "UNIQ_KEY=u;"},
		{"property.__SHARDINGKEY=k", "__SHARDINGKEY=k;"}, {"property.TRACE_CONTEXT=c", "TRACE_CONTEXT=c;"},
		{"property.RETRY_TOPIC=r", "^retry.*RETRY_TOPIC=r;"}, {"property.ORIGIN_MESSAGE_ID=o", "^retry.*MESSAGE_ID=o;"},
	}),
	optiontable.Honours(
		"It chooses the queue, as in RocketMQ. Only pop consumers, which weir refuses, prefer higher queues",
		[]optiontable.Trial{{"property._SYS_MSG_PRIORITY_=9", "^send Success.*queueId:3"}}),
	optiontable.Refuses("Light queues, lite topics, request and reply, and recalling a delayed message",
		[]optiontable.Trial{
			{"property.INNER_MULTI_DISPATCH=q", "^send RequestCodeNotSupported"},
			{"property.__LITE_TOPIC=q", "^send RequestCodeNotSupported"},
			{"property.REPLY_TO_CLIENT=c", "^send RequestCodeNotSupported"},
			{"property.TIMER_DEL_UNIQKEY=u", "^send RequestCodeNotSupported"},
			{"pull.liteTopic=q", "^pull RequestCodeNotSupported"},
			{"search.liteTopic=q", "^search RequestCodeNotSupported"},
		}),
	optiontable.Disregards("Every send waits until it is durable", "property.WAIT=false"),
	optiontable.Disregards(
		"Notes of RocketMQ's clients and brokers, which ask nothing of a send. Consumers get them unchanged. "+
			"`TTL` is the timeout of a reply, and expires no message",
		"property."+strings.Join(strings.Fields(`REAL_TOPIC REAL_QID MIN_OFFSET MAX_OFFSET BUYER_ID TRANSFER_FLAG
			CORRECTION_FLAG MQ2_FLAG RECONSUME_TIME MAX_RECONSUME_TIMES MSG_REGION TRACE_ON EXTEND_UNIQ_INFO
			CONSUME_START_TIME INNER_NUM INNER_BASE DUP_INFO TRAN_PREPARED_QUEUE_OFFSET __transactionId__ TRANS_OFFSET
			TRANSACTION_CHECK_TIMES INSTANCE_ID CORRELATION_ID TTL ARRIVE_TIME PUSH_REPLY_TIME CLUSTER MSG_TYPE POP_CK
			POP_CK_OFFSET 1ST_POP_TIME PROPERTY_FORWARD_QUEUE_ID REDIRECT INNER_MULTI_QUEUE_OFFSET __BORNHOST
			BORN_TIMESTAMP TIMER_ENQUEUE_MS TIMER_DEQUEUE_MS TIMER_ROLL_TIMES TIMER_ROLL_LABEL TIMER_DELAY_LEVEL E_T
			__CRC32# DLQ_ORIGIN_TOPIC DLQ_ORIGIN_MESSAGE_ID ORIGIN_GROUP`), "=1 property.")+"=1"),
	optiontable.Honours("The system flags are commit (1), wait (2) and own filter (4)", []optiontable.Trial{
		{"pull.queueOffset=1", onlySecond}, {"pull.maxMsgNums=1", onlyFirst}, {"pull.maxMsgBytes=1", onlyFirst},
		{"pull.sysFlag=1", "^query Success.*offset:1"}, {"pull.subVersion=9", "^pull SubscriptionNotLatest"},
		{"poll.suspendTimeoutMillis=2000", "^waited 2s"}, {"poll.subscription=||", "^poll SubscriptionParseFailed"},
		{"poll.expressionType=SQL92", "^poll SubscriptionParseFailed"},
		{"commit.commitOffset=7", "^requery Success.*offset:7"},
		{"query.setZeroIfNotFound=False", "^query QueryNotFound"},
		{"search.timestamp=99999999999999", "^search Success.*offset:3"},
	}),
	optiontable.Disregards("The flags for a class filter (8) and a lite pull consumer (16) change nothing in a pull",
		"pull.sysFlag=8 pull.sysFlag=16"),
	optiontable.Disregards("Every confirmed message is in its queue already", "max.committed=false"),
	optiontable.Refuses("The value `UPPER`; class filters", []optiontable.Trial{
		{"search.boundaryType=UPPER", "^search RequestCodeNotSupported"},
		{"subscription.classFilterMode=true", "^pull SubscriptionParseFailed"},
	}),
	optiontable.Honours("See [Retries](../use/rocketmq-remoting.md#retries)", []optiontable.Trial{
		{"sendBack.offset=-1", "^sendBack InvalidParameter"}, {"sendBack.delayLevel=-1", "^dead Success.*first"},
		{"sendBack.maxReconsumeTimes=0", "^dead Success.*first"},
	}),
	optiontable.Disregards("As in RocketMQ, `offset` identifies the message",
		"sendBack.originTopic=x sendBack.originMsgId=x"),
	optiontable.Honours("", []optiontable.Trial{
		{`consumer.messageModel="BROADCASTING"`, "^members SystemError"},
		{`subscription.subString="none"`, "^pull PullRetryImmediately"},
		{`subscription.expressionType="SQL92"`, "^pull SubscriptionParseFailed"},
		{"subscription.subVersion=-1", "^pull SubscriptionNotLatest"},
		{`heartbeat.producerDataSet=[{"groupName":"?"}]`, "^heartbeat InvalidParameter"},
		{"unregister.consumerGroup=NAME", "^left SystemError"},
	}),
	optiontable.Disregards("The client acts on these itself. A pop consumer's requests are refused",
		`consumer.consumeType="CONSUME_ACTIVELY" consumer.consumeFromWhere="CONSUME_FROM_FIRST_OFFSET"`),
	optiontable.Disregards("Clients derive them from `subString`",
		`subscription.tagsSet=["x"] subscription.codeSet=[120]`),
	optiontable.Disregards("Clients shorten heartbeats only for a broker that offers it",
		"heartbeat.heartbeatFingerprint=5 heartbeat.withoutSub=true"),
}

const onlyFirst, onlySecond = `^pull Success.*\[first [^|]*\|\]`, `^pull Success.*\[second `

// responseNames has the response codes that the trials expect. The numbers are those of RocketMQ's ResponseCode, so
// that a wrong constant in remotingwire fails the test.
var responseNames = map[int16]string{
	0:  "Success",
	1:  "SystemError",
	3:  "RequestCodeNotSupported",
	13: "MessageIllegal",
	17: "TopicNotExist",
	19: "PullNotFound",
	20: "PullRetryImmediately",
	22: "QueryNotFound",
	23: "SubscriptionParseFailed",
	25: "SubscriptionNotLatest",
	29: "InvalidParameter",
}

// remotingScenario is one run. Its requests have only the fields that RocketMQ requires, and the option.
type remotingScenario struct {
	optiontable.Transcript
	k      *testrig.RemotingClient
	name   string
	option optiontable.Given
}

func (s *remotingScenario) ask(step string, code int16, body, fields string) *remotingwire.Frame {
	k, o := s.k, s.option
	f := &remotingwire.Frame{Code: code, Fields: remotingwire.Fields{}}
	for field := range strings.FieldsSeq(strings.ReplaceAll(fields, "NAME", s.name)) {
		name, value, _ := strings.Cut(field, "=")
		f.Fields.Set(name, value)
	}
	switch {
	case strings.Contains(body, "@"+o.Place+"@"):
		s.Sent = true
	case o.Place == step || o.Place == "any":
		f.Fields.Set(o.Name, strings.ReplaceAll(o.Value, "NAME", s.name))
		s.Sent = true
	case o.Place == "property" && step == "send":
		f.Fields.Set("properties", o.Name+"\x01"+o.Value)
		s.Sent = true
	}
	f.Body = []byte(strings.ReplaceAll(o.Fill(body, fmt.Sprintf(",%q:%s", o.Name, o.Value)), "NAME", s.name))
	k.Connect()
	k.Conn.SetDeadlines(k.Host.Now().Add(time.Minute), 0)
	_, err := k.Conn.Write(append(f.Head(), f.Body...))
	k.Must(err)
	for f.Flags&remotingwire.IsResponse == 0 {
		f = k.Next()
	}
	content := string(f.Body)
	if code == remotingwire.PullMessage {
		content = describePulled(f.Body)
	}
	response := cmp.Or(responseNames[f.Code], fmt.Sprint(f.Code))
	s.Note(step, response, f.Remark, "queueId:"+f.Fields.Get("queueId"), "offset:"+f.Fields.Get("offset"), content)
	return f
}

func describePulled(body []byte) string {
	const madeUpIDBytes = 32
	text := "["
	for _, m := range decodePulled(body) {
		text += fmt.Sprintf("%s born=%d flag=%d retries=%d ", m.body, m.born, m.flag, m.retries)
		for name, value := range m.properties.All {
			if len(value) != madeUpIDBytes {
				text += name + "=" + value + ";"
			}
		}
		text += "|"
	}
	return text + "]"
}

func (s *remotingScenario) run() {
	const (
		queue   = "topic=NAME queueId=0 "
		inGroup = queue + "consumerGroup=NAME "
		send    = queue + "producerGroup=NAME defaultTopic=TBW102 defaultTopicQueueNums=4 sysFlag=0 bornTimestamp=1 flag=0 "
		pull    = inGroup + "queueOffset=0 maxMsgNums=9 sysFlag=0 commitOffset=1 suspendTimeoutMillis=0 subVersion=0 "
		lock    = `{"consumerGroup":"NAME","clientId":"a","mqSet":[{"topic":"NAME","queueId":0}]@lock@}`
	)
	s.ask("route", remotingwire.GetRouteInfoByTopic, "", "topic=NAME")
	s.ask("heartbeat", remotingwire.Heartbeat,
		`{"clientID":"a","consumerDataSet":[{"groupName":"NAME","subscriptionDataSet":`+
			`[{"topic":"NAME"@subscription@}]@consumer@}]@heartbeat@}`, "")
	s.ask("check", remotingwire.CheckClientConfig, `{"subscriptionData":{"topic":"NAME"}@check@}`, "")
	s.ask("send", remotingwire.SendMessage, "first", send)
	s.ask("short", remotingwire.SendMessageV2, "second", "a=NAME b=NAME c=TBW102 d=4 e=0 f=0 g=1 h=0")
	pulled := decodePulled(s.ask("pull", remotingwire.PullMessage, "", pull).Body)
	began := s.k.Host.Now()
	s.ask("poll", remotingwire.LitePullMessage, "", pull+"queueId=1 sysFlag=6")
	s.Note("waited", s.k.Host.Now().Sub(began).Round(time.Second))
	s.ask("query", remotingwire.QueryConsumerOffset, "", inGroup)
	s.ask("resend", remotingwire.SendMessage, "copy", send+"topic=%RETRY%NAME reconsumeTimes=1")
	if len(pulled) > 0 {
		s.ask("sendBack", remotingwire.ConsumerSendMsgBack, "",
			fmt.Sprint("group=NAME delayLevel=1 offset=", pulled[0].position))
	}
	s.ask("retry", remotingwire.PullMessage, "",
		pull+"topic=%RETRY%NAME queueOffset=1 sysFlag=6 suspendTimeoutMillis=4000")
	s.ask("dead", remotingwire.PullMessage, "", pull+"topic=%DLQ%NAME sysFlag=4")
	s.ask("commit", remotingwire.UpdateConsumerOffset, "", inGroup+"commitOffset=2")
	s.ask("requery", remotingwire.QueryConsumerOffset, "", inGroup)
	if half := s.ask("half", remotingwire.SendMessage, "half",
		send+"sysFlag=4 properties=TRAN_MSG\x01true"); half.Code == remotingwire.Success {
		var position int64
		_, err := fmt.Sscanf(half.Fields.Get("msgId")[16:], "%X", &position)
		s.k.Must(err)
		s.ask("end", remotingwire.EndTransaction, "",
			fmt.Sprint("producerGroup=NAME tranStateTableOffset=0 commitOrRollback=8 commitLogOffset=",
				position, " msgId=", half.Fields.Get("transactionId")))
	}
	s.ask("search", remotingwire.SearchOffsetByTimestamp, "", queue+"timestamp=0")
	s.ask("max", remotingwire.GetMaxOffset, "", queue)
	s.ask("min", remotingwire.GetMinOffset, "", queue)
	s.ask("lock", remotingwire.LockBatchMQ, lock, "")
	s.ask("unlock", remotingwire.UnlockBatchMQ, lock, "")
	s.ask("members", remotingwire.GetConsumerListByGroup, "", "consumerGroup=NAME")
	s.ask("unregister", remotingwire.UnregisterClient, "", "clientID=a")
	s.ask("left", remotingwire.GetConsumerListByGroup, "", "consumerGroup=NAME")
}

func TestOptionTableOfRemoting(t *testing.T) {
	optiontable.AssertDocumented(t, "rocketmq-options.md", "remoting", remotingOptions)
	for rows := range slices.Chunk(remotingOptions, 4) { // the topics of earlier runs slow a cluster down
		r := testrig.NewRocketMQCluster(t)
		plain := optiontable.Try(t, rows, func(name string, o optiontable.Given) *optiontable.Transcript {
			s := &remotingScenario{name: name, option: o}
			r.Do(r.Broker(1), func(c *testrig.Client) {
				s.k = c.Remoting(r.Broker(1), "a")
				defer s.k.Close()
				s.run()
			})
			return &s.Transcript
		})
		for line := range strings.Lines(plain) {
			assert.Regexp(t, `^(\w+ Success|waited 0s|poll PullNotFound|dead TopicNotExist)`, line,
				"a request fails without its optional fields")
		}
	}
}
