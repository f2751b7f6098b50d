import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs Kafka clients for java.go, each in a thread of its own. It reads commands whose fields are separated by tabs:
 *
 * <pre>
 * produce ID TOPIC NAME=VALUE...
 * consume ID TOPIC NAME=VALUE...
 * send    ID "PARTITION SEQUENCE SIZE"...
 * </pre>
 *
 * It prints "EVENT ID PARTITION SEQUENCE OFFSET", followed by a tab and the reason after a failure. The event is
 * "returned" for a command, "outcome" for a record outside a transaction, or "delivered".
 */
public class Application {
    private final String id;
    private final Executor thread = Executors.newSingleThreadExecutor();
    private KafkaProducer<byte[], byte[]> producer;
    private String topic;
    private boolean transactional;

    private Application(String id) {
        this.id = id;
    }

    public static void main(String[] args) throws IOException {
        // Most of a client's start is class loading, which can happen while the cluster starts.
        ApiKeys.values();
        ConsumerConfig.configNames();
        ProducerConfig.configNames();

        Map<String, Application> clients = new HashMap<>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            List<String> fields = List.of(line.split("\t"));
            Application client = clients.computeIfAbsent(fields.get(1), Application::new);
            client.thread.execute(() -> client.obey(fields.get(0), fields.subList(2, fields.size())));
        }
        System.exit(0);
    }

    private void obey(String verb, List<String> arguments) {
        Exception failure = null;
        try {
            switch (verb) {
                case "produce" -> startProducer(arguments);
                case "consume" -> startConsumer(arguments);
                case "send" -> sendAll(arguments);
                default -> throw new IllegalArgumentException("unknown command " + verb);
            }
        } catch (RuntimeException e) {
            failure = e;
        }
        print("returned", 0, 0, 0, failure);
    }

    private void print(String event, int partition, int sequence, long offset, Exception failure) {
        String reason = failure == null ? "" : "\t" + failure.toString().replace('\n', ' ');
        System.out.println(event + " " + id + " " + partition + " " + sequence + " " + offset + reason);
    }

    /** The client itself would ignore a misspelt setting. */
    private static Properties properties(List<String> arguments, Set<String> known) {
        var properties = new Properties();
        for (String setting : arguments.subList(1, arguments.size())) {
            String[] parts = setting.split("=", 2);
            if (!known.contains(parts[0])) {
                throw new IllegalArgumentException("this client has no setting " + parts[0]);
            }
            properties.put(parts[0], parts[1]);
        }
        return properties;
    }

    private void startProducer(List<String> arguments) {
        Properties properties = properties(arguments, ProducerConfig.configNames());
        topic = arguments.get(0);
        transactional = properties.containsKey("transactional.id");
        producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer());
        if (transactional) {
            producer.initTransactions();
        }
    }

    private void sendAll(List<String> records) {
        if (!transactional) {
            records.forEach(this::send);
            return;
        }
        producer.beginTransaction();
        try {
            records.forEach(this::send);
            // The client's sender looks for unsent batches before it locks the transaction. If it is preempted in between,
            // it sends the commit ahead of the records, which is fatal on any broker with transaction version 2.
            producer.flush();
            repeatAfterTimeout(producer::commitTransaction);
        } catch (KafkaException e) {
            repeatAfterTimeout(producer::abortTransaction);
            throw e;
        }
    }

    /** After a commit or an abort has timed out, the producer accepts only the same call again. */
    private static void repeatAfterTimeout(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException e) {
                e.printStackTrace();
            }
        }
    }

    private void send(String record) {
        String[] parts = record.split(" ");
        int partition = Integer.parseInt(parts[0]);
        int sequence = Integer.parseInt(parts[1]);
        byte[] value = ByteBuffer.allocate(Integer.parseInt(parts[2])).putInt(sequence).array();
        producer.send(new ProducerRecord<>(topic, partition, null, value), (metadata, failure) -> {
            if (!transactional) {
                print("outcome", partition, sequence, 0, failure);
            }
        });
    }

    private void startConsumer(List<String> arguments) {
        Properties properties = properties(arguments, ConsumerConfig.configNames());
        var consumer = new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(arguments.get(0)));
        thread.execute(() -> poll(consumer));
    }

    /** An exception ends the consumer, as it does in most applications. The run then reports that it never resumed. */
    private void poll(KafkaConsumer<byte[], byte[]> consumer) {
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                print("delivered", record.partition(), ByteBuffer.wrap(record.value()).getInt(), record.offset(), null);
            }
        }
    }
}
