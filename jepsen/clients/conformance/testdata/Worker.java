import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Works through the numbered records of topic jobs, and releases every tenth once. It prints how many it has done
 * without a gap, and fails if it gets a record again whose acceptance the broker has confirmed.
 */
public class Worker {
    public static void main(String[] args) {
        var consumer = new KafkaShareConsumer<>(
            Map.<String, Object>of("bootstrap.servers", args[0], "group.id", "workers", "share.acknowledgement.mode", "explicit"),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("jobs"));
        BitSet released = new BitSet(), done = new BitSet(), confirmed = new BitSet();
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            Map<Integer, BitSet> accepted = new java.util.HashMap<>();
            for (var record : records) {
                int job = Integer.parseInt(record.value());
                if (confirmed.get(job)) {
                    System.out.println("redelivered after its acceptance: " + record);
                    Runtime.getRuntime().halt(1);
                }
                if (job % 10 == 0 && !released.get(job)) {
                    released.set(job);
                    consumer.acknowledge(record, AcknowledgeType.RELEASE);
                    continue;
                }
                done.set(job);
                accepted.computeIfAbsent(record.partition(), partition -> new BitSet()).set(job);
                consumer.acknowledge(record, AcknowledgeType.ACCEPT);
            }
            consumer.commitSync().forEach((partition, failure) -> {
                if (failure.isEmpty()) {
                    confirmed.or(accepted.getOrDefault(partition.partition(), new BitSet()));
                }
            });
            System.out.println("done " + done.nextClearBit(0) + ", confirmed " + confirmed.cardinality());
        }
    }
}
