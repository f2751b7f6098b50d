import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.message.*;
import org.apache.rocketmq.client.apis.producer.*;

/** Drives RocketMQ's Java client as walk.py drives Python's: Walk.java tls|plain ENDPOINT KEY_ID SECRET. */
public class Walk {
    static final ClientServiceProvider provider = ClientServiceProvider.loadService();
    static final Duration PATIENCE = Duration.ofSeconds(60);
    static ClientConfiguration config;
    static Producer producer;

    public static void main(String[] args) {
        try {
            config = ClientConfiguration.newBuilder().enableSsl(args[0].equals("tls")).setEndpoints(args[1])
                .setCredentialProvider(new StaticSessionCredentialsProvider(args[2], args[3]))
                .setRequestTimeout(PATIENCE).build();
            producer = provider.newProducerBuilder().setClientConfiguration(config).setTopics("events")
                .setTransactionChecker(m -> TransactionResolution.COMMIT).build();
            normalMessages();
            delayedMessages();
            fifoRetriesAndDeadLetters();
            producer.close();
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    static void same(Object got, Object want) {
        if (!got.equals(want)) throw new AssertionError("got " + got + ", want " + want);
    }

    static void refused(String text, Callable<?> action) {
        try {
            action.call();
        } catch (Exception e) {
            if (e.toString().contains(text)) return;
            throw new AssertionError(e);
        }
        throw new AssertionError("not refused: " + text);
    }

    static MessageBuilder message(String topic, String body) {
        return provider.newMessageBuilder().setTopic(topic).setBody(body.getBytes(StandardCharsets.UTF_8));
    }

    static String attempt(MessageView m) {
        return StandardCharsets.UTF_8.decode(m.getBody()) + "#" + m.getDeliveryAttempt();
    }

    static SimpleConsumer simple(String group, String topic, FilterExpression filter) throws Exception {
        return provider.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup(group)
            .setAwaitDuration(Duration.ofSeconds(1)).setSubscriptionExpressions(Map.of(topic, filter)).build();
    }

    static List<MessageView> receive(SimpleConsumer consumer, int count) throws Exception {
        List<MessageView> got = new ArrayList<>();
        for (long end = System.nanoTime() + PATIENCE.toNanos(); got.size() < count && System.nanoTime() < end; ) {
            got.addAll(consumer.receive(16, Duration.ofMinutes(10)));
        }
        same(got.size(), count);
        return got;
    }

    static void normalMessages() throws Exception {
        SendReceipt sent = producer.send(message("events", "one").setTag("a").setKeys("k").addProperty("p", "q").build());
        producer.send(message("events", "other").setTag("c").build());
        producer.sendAsync(message("events", "x".repeat(4 << 20)).setTag("b").build()).get();
        SimpleConsumer consumer = simple("billing", "events", new FilterExpression("a || b"));
        List<MessageView> got = receive(consumer, 2);
        MessageView first = got.get(0);
        same(List.of(attempt(first), first.getTag().get(), List.copyOf(first.getKeys()), first.getProperties()),
            List.of("one#1", "a", List.of("k"), Map.of("p", "q")));
        same(first.getMessageId(), sent.getMessageId());
        same(got.get(1).getBody().remaining(), 4 << 20);
        consumer.ack(got.get(1));
        consumer.changeInvisibleDuration(first, Duration.ZERO);
        same(attempt(receive(consumer, 1).get(0)), "one#2");
        consumer.close();
        same(attempt(receive(simple("kafka", "orders", FilterExpression.SUB_ALL), 2).get(0)), "one#1");
        var transaction = producer.beginTransaction();
        producer.send(message("events", "committed").addProperty("a", "2").build(), transaction);
        transaction.commit();
        producer.send(message("events", "checked").addProperty("a", "10").build(), producer.beginTransaction());
        got = receive(simple("sql", "events", new FilterExpression("a > 1", FilterExpressionType.SQL92)), 2);
        same(List.of(attempt(got.get(0)), attempt(got.get(1))), List.of("committed#1", "checked#1"));
        refused("recalling", () -> producer.recallMessage("events", "handle"));
    }

    static void delayedMessages() throws Exception {
        long due = System.currentTimeMillis() + 1500;
        producer.send(message("timers", "late").setDeliveryTimestamp(due).build());
        MessageView got = receive(simple("billing", "timers", FilterExpression.SUB_ALL), 1).get(0);
        same(System.currentTimeMillis() >= due, true);
        same(got.getDeliveryTimestamp().get(), due);
    }

    static void fifoRetriesAndDeadLetters() throws Exception {
        for (int n = 0; n < 4; n++) producer.send(message("steps", "" + n).setMessageGroup("g").build());
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        provider.newPushConsumerBuilder().setClientConfiguration(config).setConsumerGroup("failing")
            .setSubscriptionExpressions(Map.of("steps", FilterExpression.SUB_ALL)).setMessageListener(m -> {
                seen.add(attempt(m));
                return attempt(m).startsWith("1") ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
            }).build();
        for (String want : List.of("0#1", "1#1", "1#2", "2#1", "3#1")) {
            same(String.valueOf(seen.poll(PATIENCE.toSeconds(), TimeUnit.SECONDS)), want);
        }
        same(attempt(receive(simple("repair", "%DLQ%failing", FilterExpression.SUB_ALL), 1).get(0)), "1#1");
    }
}
