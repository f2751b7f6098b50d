import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Follows topics; see tail in import_readers_test.go. Arguments: bootstrap servers, topics. */
public class Tail {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(Arrays.stream(args).skip(1).map(topic -> new TopicPartition(topic, 0)).toList());
            while (true) {
                for (var r : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(r.topic() + " " + r.offset() + " " + Objects.toString(r.value(), ""));
                }
            }
        }
    }
}
