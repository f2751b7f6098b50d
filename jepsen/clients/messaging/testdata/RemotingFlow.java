import java.io.PrintStream;
import java.util.*;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;

/** Sends with rocketmq-client 4.9 or 5 until its input ends, and consumes. The argument begins its topics' names. */
public class RemotingFlow {
  static final PrintStream events = System.out;
  static final String PADDING = " is long enough to be compressed".repeat(150);
  static volatile boolean sending = true;

  interface Send { void run(Message m, int n) throws Exception; }

  public static void main(String[] args) throws Exception {
    System.setOut(System.err);
    var producer = configure(new TransactionMQProducer(args[0]), "first");
    producer.setTransactionListener(new TransactionListener() {
      public LocalTransactionState executeLocalTransaction(Message m, Object unused) {
        return number(m) % 4 == 0 ? LocalTransactionState.UNKNOW : outcome(m);
      }
      public LocalTransactionState checkLocalTransaction(MessageExt m) { return outcome(m); }
    });
    producer.start();
    flow(args[0] + "-concurrent", (m, n) -> {
      if (n % 5 == 0) m.setDelayTimeLevel(1);
      producer.send(m);
    });
    flow(args[0] + "-orderly", (m, n) -> producer.send(m, (queues, message, unused) -> queues.get(n % 4), null));
    flow(args[0] + "-transactional", (m, n) -> producer.sendMessageInTransaction(m, null));
    System.in.readAllBytes();
    sending = false;
  }

  /** The short intervals only save time. SpringFlow has the defaults. */
  static <C extends ClientConfig> C configure(C client, String instance) {
    client.setInstanceName(instance);
    client.setPollNameServerInterval(3000);
    client.setHeartbeatBrokerInterval(3000);
    client.setMqClientApiTimeout(10_000); // a cold JVM is slow at TLS
    return client;
  }

  static int number(Message m) { return Integer.parseInt(m.getKeys().split("/")[1]); }

  static boolean rollsBack(Message m) { return m.getTopic().endsWith("transactional") && number(m) % 3 == 0; }

  static LocalTransactionState outcome(Message m) {
    return rollsBack(m) ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
  }

  static void flow(String topic, Send send) throws Exception {
    new Thread(() -> {
      for (int n = 1; sending; ) {
        String name = n % 4 + "/" + n;
        var m = new Message(topic, "", name, (name + PADDING).getBytes());
        try {
          Thread.sleep(250);
          send.run(m, n);
        } catch (Exception e) {
          continue; // with the same message, which a later one could otherwise overtake
        }
        if (!rollsBack(m)) events.println(topic + ":confirmed " + name);
        n++;
      }
    }).start();
    consume(topic, "first");
    consume(topic, "second");
  }

  static void consume(String topic, String instance) throws Exception {
    var consumer = configure(new DefaultMQPushConsumer(topic), instance);
    consumer.subscribe(topic, "*");
    if (topic.endsWith("orderly")) {
      consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
        report(messages.get(0));
        return ConsumeOrderlyStatus.SUCCESS;
      });
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
        var m = messages.get(0);
        context.setDelayLevelWhenNextConsume(1);
        if (number(m) % 7 == 0 && m.getReconsumeTimes() == 0) return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        report(m);
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      });
    }
    consumer.start();
  }

  static void report(MessageExt m) {
    if (rollsBack(m)) events.println("wrong " + m.getKeys() + ", which was rolled back");
    if (!new String(m.getBody()).equals(m.getKeys() + PADDING)) events.println("wrong " + m.getKeys() + " with another body");
    events.println(m.getTopic() + ":received " + m.getKeys());
  }
}
