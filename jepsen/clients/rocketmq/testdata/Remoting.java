import java.util.*;
import java.util.concurrent.*;
import org.apache.rocketmq.acl.common.*;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;

/** Uses each feature of rocketmq-client 4.9 or 5. Arguments: address, access key id, secret. */
public class Remoting {
  static String address;
  static AclClientRPCHook key;
  static TransactionMQProducer producer;

  interface Step { void run() throws Exception; }

  public static void main(String[] args) {
    address = args[0];
    key = new AclClientRPCHook(new SessionCredentials(args[1], args[2]));
    try {
      producer = connect(new TransactionMQProducer("shop", key));
      producer.setSendMsgTimeout(30_000);
      producer.setTransactionListener(new TransactionListener() {
        public LocalTransactionState executeLocalTransaction(Message m, Object state) { return (LocalTransactionState) state; }
        public LocalTransactionState checkLocalTransaction(MessageExt m) { return LocalTransactionState.COMMIT_MESSAGE; }
      });
      producer.start();
      producer.send(message("first", "", "warms the connection up"));
      var pool = Executors.newCachedThreadPool();
      var results = new ArrayList<Future<?>>();
      for (Step step : List.<Step>of(Remoting::sendsAndFilters, Remoting::retries, Remoting::orderly, Remoting::rebalance,
          Remoting::broadcast, Remoting::litePull, Remoting::transactions)) {
        results.add(pool.submit(() -> { step.run(); return null; }));
      }
      for (var result : results) result.get();
      System.exit(0);
    } catch (Throwable e) {
      e.printStackTrace();
      System.exit(1);
    }
  }

  static <C extends ClientConfig> C connect(C client) {
    client.setNamesrvAddr(address);
    client.setInstanceName(UUID.randomUUID().toString());
    client.setMqClientApiTimeout(30_000);
    return client;
  }

  static Message message(String topic, String tag, String body) { return new Message(topic, tag, body.getBytes()); }

  static String text(Message m) { return new String(m.getBody()); }

  static void equal(Object want, Object got) {
    if (!want.equals(got)) throw new AssertionError("expected " + want + ", got " + got);
  }

  static class Reader {
    final DefaultMQPushConsumer consumer;
    final BlockingQueue<MessageExt> got = new LinkedBlockingQueue<>();

    Reader(String group, String topic, MessageSelector filter) throws Exception {
      consumer = connect(new DefaultMQPushConsumer(group, key, new AllocateMessageQueueAveragely()));
      consumer.setMaxReconsumeTimes(2);
      consumer.setAwaitTerminationMillisWhenShutdown(10_000);
      consumer.subscribe(topic, filter);
    }

    Reader(String group, String topic) throws Exception { this(group, topic, MessageSelector.byTag("*")); }

    Reader start(boolean succeeds) throws Exception {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
        got.addAll(messages);
        context.setDelayLevelWhenNextConsume(1);
        return succeeds ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
      });
      consumer.start();
      return this;
    }

    MessageExt next() throws Exception {
      return Objects.requireNonNull(got.poll(70, TimeUnit.SECONDS), consumer.getConsumerGroup() + " got no message");
    }

    /** Expects these messages in any order, and stops. */
    Map<String, MessageExt> expect(String... bodies) throws Exception {
      var found = new HashMap<String, MessageExt>();
      for (int i = 0; i < bodies.length; i++) {
        var m = next();
        found.put(text(m), m);
      }
      consumer.shutdown();
      equal(Set.of(bodies), found.keySet());
      return found;
    }

    @SuppressWarnings("deprecation")
    void awaitQueues(String topic, int n) throws Exception {
      var queues = consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable().keySet();
      while (queues.stream().filter(q -> q.getTopic().equals(topic)).count() != n) Thread.sleep(100);
    }
  }

  static void sendsAndFilters() throws Exception {
    String large = "compressed ".repeat(1000);
    Message full = message("sales", "paid", "full"), delayed = message("sales", "paid", "delayed");
    full.setKeys(List.of("k1", "k2"));
    full.setFlag(-7);
    full.putUserProperty("amount", "12");
    delayed.setDelayTimeLevel(2);
    String id = producer.send(full).getMsgId();
    producer.send(delayed);
    producer.send(message("sales", "paid", large));
    producer.send(List.of(message("sales", "other", "skipped"), message("sales", "sent", "batched")));
    producer.sendOneway(message("sales", "sent", "one-way"));
    var tags = MessageSelector.byTag("paid || sent");
    var got = new Reader("tags", "sales", tags).start(true).expect("full", "delayed", large, "batched", "one-way");
    var m = got.get("full");
    equal(List.of(id, "k1 k2", -7, "12"), List.of(m.getMsgId(), m.getKeys(), m.getFlag(), m.getUserProperty("amount")));
    equal(true, got.get("delayed").getStoreTimestamp() - got.get("delayed").getBornTimestamp() >= 5000);
    producer.send(message("sales", "paid", "after a restart"));
    new Reader("tags", "sales", tags).start(true).expect("after a restart");
    new Reader("sql", "sales", MessageSelector.bySql("amount > 9 OR TAGS = 'other'")).start(true).expect("full", "skipped");
  }

  static void retries() throws Exception {
    var sent = message("jobs", "", "1");
    MessageAccessor.putProperty(sent, "__SHARDINGKEY", "g");
    String id = producer.send(sent).getMsgId();
    var reader = new Reader("failing", "jobs").start(false);
    for (int i = 0; i < 3; i++) {
      var m = reader.next();
      equal(List.of("jobs", id, i), List.of(m.getTopic(), m.getMsgId(), m.getReconsumeTimes()));
    }
    new Reader("undertaker", "%DLQ%failing").start(true).expect("1");
  }

  static void orderly() throws Exception {
    for (int i = 0; i < 50; i++) producer.send(message("steps", "", "" + i), (queues, m, n) -> queues.get(3), null);
    var reader = new Reader("orderly", "steps");
    reader.consumer.setSuspendCurrentQueueTimeMillis(10);
    reader.consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
      if (text(messages.get(0)).equals("0")) return ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
      reader.got.addAll(messages);
      return ConsumeOrderlyStatus.SUCCESS;
    });
    reader.consumer.start();
    for (int i = 1; i < 50; i++) equal("" + i, text(reader.next()));
    new Reader("orderly-undertaker", "%DLQ%orderly").start(true).expect("0");
  }

  static void rebalance() throws Exception {
    Reader first = new Reader("pair", "work").start(true), second = new Reader("pair", "work").start(true);
    first.awaitQueues("work", 2);
    second.awaitQueues("work", 2);
    first.consumer.shutdown();
    for (var queue : producer.fetchPublishMessageQueues("work")) producer.send(message("work", "", "" + queue.getQueueId()), queue);
    second.expect("0", "1", "2", "3");
  }

  static void broadcast() throws Exception {
    var readers = List.of(new Reader("all", "news"), new Reader("all", "news"));
    for (var reader : readers) {
      // The enum's package differs between the versions.
      reader.consumer.setMessageModel(Enum.valueOf(reader.consumer.getMessageModel().getDeclaringClass(), "BROADCASTING"));
      reader.consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET); // it asks the broker for no offset
      reader.start(true);
    }
    producer.send(message("news", "", "hello"));
    for (var reader : readers) reader.expect("hello");
  }

  /** Reads the two records that a Kafka client has written. */
  static void litePull() throws Exception {
    var consumer = connect(new DefaultLitePullConsumer("lite", key));
    consumer.subscribe("orders", "*");
    consumer.start();
    equal("one", text(consumer.poll(70_000).get(0)));
    var queue = consumer.fetchMessageQueues("orders").iterator().next();
    equal(List.of(0L, 2L), List.of(consumer.offsetForTimestamp(queue, 1L), consumer.offsetForTimestamp(queue, 1L << 50)));
    equal(List.of(0L, 2L), List.of(producer.minOffset(queue), producer.maxOffset(queue)));
  }

  static void transactions() throws Exception {
    for (var state : LocalTransactionState.values()) producer.sendMessageInTransaction(message("ledger", "", state.name()), state);
    new Reader("audit", "ledger").start(true).expect("COMMIT_MESSAGE", "UNKNOW");
  }
}
