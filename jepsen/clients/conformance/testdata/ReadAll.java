import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Reads partitions from every offset; see historyReaders in histories_clients_test.go. */
public class ReadAll {
    public static void main(String[] args) {
        Map<TopicPartition, Long> ends = new HashMap<>();
        for (int i = 1; i < args.length; i++) {
            String[] words = args[i].split(":");
            ends.put(new TopicPartition(words[0], Integer.parseInt(words[1])), Long.parseLong(words[2]));
        }
        StringBuilder output = new StringBuilder();
        read(args[0], ends, 0, "read_uncommitted", output);
        read(args[0], ends, 1, "read_committed", output);
        System.out.print(output);
    }

    private static void read(String addr, Map<TopicPartition, Long> ends, int isolation, String level, StringBuilder output) {
        Map<String, Object> settings = Map.of("bootstrap.servers", addr, "isolation.level", level, "fetch.max.wait.ms", 5);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(ends.keySet());
            long longest = ends.values().stream().max(Long::compare).get();
            for (long from = 0; from < longest; from++) {
                for (var end : ends.entrySet()) {
                    consumer.seek(end.getKey(), Math.min(from, end.getValue()));
                }
                while (ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
                    for (var r : consumer.poll(Duration.ofMillis(20))) {
                        output.append(isolation + " " + from + " " + r.topic() + " " + r.partition() + " " + r.offset() + "\n");
                    }
                }
            }
        }
    }
}
