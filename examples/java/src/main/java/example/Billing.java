package example;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes charges to a Kafka topic, and must not charge a customer twice.
 *
 * <p>With BUG=1 in the environment, the producer retries without idempotence. When a response is lost, it sends the
 * batch again, and the broker cannot tell that from a new charge.
 */
final class Billing {
    private Billing() {}

    /** Writes one record for each order. */
    static void charge(String brokers, String topic, List<String> orders) throws ExecutionException, InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers, "enable.idempotence", System.getenv("BUG") == null);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (String order : orders) {
                producer.send(new ProducerRecord<>(topic, order)).get();
            }
        }
    }
}
