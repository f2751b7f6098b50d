import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Copies a topic to another in transactions, until it is killed. Arguments: "clients" or "streams", the address, the
 * two topics, and a directory for the state of Kafka Streams.
 */
public class KafkaCopier {
  public static void main(String[] args) {
    if (args[0].equals("streams")) {
      copyWithStreams(args[1], args[2], args[3], args[4]);
    } else {
      copyWithClients(args[1], args[2], args[3]);
    }
  }

  private static void copyWithStreams(String address, String from, String to, String stateDir) {
    var builder = new StreamsBuilder();
    var bytes = Serdes.ByteArray();
    builder.stream(from, Consumed.with(bytes, bytes)).to(to, Produced.with(bytes, bytes));
    var settings = Map.of(
        "bootstrap.servers", address, "application.id", to, "processing.guarantee", "exactly_once_v2",
        "state.dir", stateDir);
    new KafkaStreams(builder.build(), new StreamsConfig(settings)).start();
  }

  private static void copyWithClients(String address, String from, String to) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", address, "group.id", to, "transactional.id", to, "enable.auto.commit", false,
        "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    producer.initTransactions();
    consumer.subscribe(List.of(from));
    while (true) {
      var records = consumer.poll(Duration.ofSeconds(1));
      if (records.isEmpty()) {
        continue;
      }
      producer.beginTransaction();
      records.forEach(record -> producer.send(new ProducerRecord<>(to, record.key(), record.value())));
      producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
      producer.commitTransaction();
    }
  }
}
