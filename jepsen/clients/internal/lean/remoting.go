package lean

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/jepsen/clients/internal/remoting"
)

// RemotingQueues is the number of queues that the senders use.
const RemotingQueues = 4

// Remoting returns a driver whose senders share one connection, and whose consumers share another. If the server is its
// own name server, as weir is, the driver first asks for the topic's route, which creates the topic.
func Remoting(l Load, isNameServer bool) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (senders []loadgen.Producer, _ error) {
		producer, err := remoting.Dial(c.Context, l.Addr)
		if err != nil {
			return nil, err
		}
		if isNameServer {
			if _, err := producer.Call(remoting.GetRouteInfoByTopic, remoting.Fields{"topic": RocketMQName}, nil); err != nil {
				return nil, err
			}
		}
		if l.Consumers > 0 {
			if err := startPulling(c, l.Addr); err != nil {
				return nil, err
			}
		}
		for i := range l.Senders {
			queue := fmt.Sprint(i % RemotingQueues)
			senders = append(senders, c.Blocking(1, func(m loadgen.Message) error { return send(producer, queue, m) }))
		}
		return senders, nil
	})
}

// send repeats a message while the server is busy: RocketMQ sheds the sends that have waited for 200 ms.
func send(producer *remoting.Client, queue string, m loadgen.Message) error {
	fields := remoting.Fields{
		"a": RocketMQName, "b": RocketMQName, "c": "TBW102", "d": fmt.Sprint(RemotingQueues), "e": queue, "f": "0", "h": "0",
		"g": fmt.Sprint(time.Now().UnixMilli()), "i": fmt.Sprintf("UNIQ_KEY\x01%032X\x02WAIT\x01true", messageIDs.Add(1)),
	}
	for {
		response, err := producer.Call(remoting.SendMessageV2, fields, m.Body(), remoting.SystemBusy)
		if err != nil || response.Code != remoting.SystemBusy {
			return err
		}
	}
}

// startPulling reads each queue from its end, because an earlier run has left messages.
func startPulling(c *loadgen.Clients, addr string) error {
	consumer, err := remoting.Dial(c.Context, addr)
	if err != nil {
		return err
	}
	for i := range RemotingQueues {
		queue := fmt.Sprint(i)
		end, err := consumer.Call(remoting.GetMaxOffset, remoting.Fields{"topic": RocketMQName, "queueId": queue}, nil)
		if err != nil {
			return err
		}
		c.Repeat(puller(c.Recorder, consumer, queue, end.Fields["offset"]))
	}
	return nil
}

// puller returns a function that pulls once. It has the Java client's defaults: 32 messages a pull, which carries the
// offset, and a commit every 5 s.
func puller(rec *loadgen.Recorder, consumer *remoting.Client, queue, from string) func() error {
	fields := remoting.Fields{
		"consumerGroup": RocketMQName, "topic": RocketMQName, "queueId": queue, "queueOffset": from, "commitOffset": from,
		"maxMsgNums": "32", "sysFlag": "7", "suspendTimeoutMillis": "15000",
		"subscription": "*", "subVersion": "0", "expressionType": "TAG",
	}
	committedAt := time.Now()
	return func() error {
		response, err := consumer.Call(remoting.PullMessage, fields, nil,
			remoting.PullNotFound, remoting.PullRetryImmediately)
		if err != nil {
			return err
		}
		for _, body := range response.Bodies() {
			rec.ReceivedBody(body)
		}
		fields["queueOffset"] = response.Fields["nextBeginOffset"]
		fields["commitOffset"] = response.Fields["nextBeginOffset"]
		if time.Since(committedAt) < 5*time.Second {
			return nil
		}
		committedAt = time.Now()
		_, err = consumer.Call(remoting.UpdateConsumerOffset, fields, nil)
		return err
	}
}
