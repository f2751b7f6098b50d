import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs one mqadmin command for each line of its input, which saves starting a JVM for each. It prints END after each.
 * The commands in capitals act as an application would.
 */
public class Admin {
    static final Semaphore received = new Semaphore(0);
    static DefaultMQPushConsumer consumer;

    public static void main(String[] args) throws Exception {
        System.setErr(System.out);
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String[] words = lines.nextLine().split(" ");
            switch (words[0]) {
                case "CREATE" -> create(words[1], Integer.parseInt(words[2]));
                case "CONSUME" -> consume(words[1], words[2]);
                case "RECEIVE" -> System.out.println(received.tryAcquire(Integer.parseInt(words[1]), 2, TimeUnit.MINUTES));
                case "STOP" -> consumer.shutdown();
                case "EXAMPLE" -> Class.forName("org.apache.rocketmq.example.quickstart." + words[1])
                    .getMethod("main", String[].class).invoke(null, (Object) new String[0]);
                default -> mqadmin(words);
            }
            System.out.println("\nEND");
        }
        System.exit(0);
    }

    static void mqadmin(String[] words) throws Exception {
        MQAdminStartup.main(words);
        // Its command objects work only once. It adds new ones to this list at each start.
        for (var field : MQAdminStartup.class.getDeclaredFields()) {
            field.setAccessible(true);
            if (field.get(null) instanceof List<?> commands) {
                commands.clear();
            }
        }
    }

    static void create(String topic, int queues) throws Exception {
        var producer = new DefaultMQProducer("creator");
        producer.start();
        try { // RocketMQ 5 has added a parameter
            producer.getClass().getMethod("createTopic", String.class, String.class, int.class, java.util.Map.class)
                .invoke(producer, producer.getCreateTopicKey(), topic, queues, null);
        } catch (NoSuchMethodException e) {
            producer.getClass().getMethod("createTopic", String.class, String.class, int.class)
                .invoke(producer, producer.getCreateTopicKey(), topic, queues);
        }
        producer.shutdown();
    }

    static void consume(String group, String topic) throws Exception {
        consumer = new DefaultMQPushConsumer(group);
        consumer.subscribe(topic, "paid");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            received.release(messages.size());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }
}
