import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends with a default producer. Arguments: the address, the topic, the size, and whether records have keys. */
public class KafkaSender {
  public static void main(String[] args) throws Exception {
    Pipe.open();
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
    boolean keyed = Boolean.parseBoolean(args[3]);
    Pipe.sendAll(Integer.parseInt(args[2]), (stamp, body) -> {
      var record = new ProducerRecord<>(args[1], keyed ? stamp : null, body);
      producer.send(record, (metadata, error) -> Pipe.published(stamp, error));
    });
  }
}
