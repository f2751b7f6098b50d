import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Sends with a default producer. Arguments: the address, the topic, the size, and whether records have keys. A file of
 * properties and a client id may follow.
 */
public class KafkaSender {
  public static void main(String[] args) throws Exception {
    Pipe.open();
    var settings = new Properties();
    settings.put("bootstrap.servers", args[0]);
    if (args.length > 4) {
      try (var file = new FileReader(args[4])) {
        settings.load(file);
      }
      settings.put("client.id", args[5]);
    }
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
    boolean keyed = Boolean.parseBoolean(args[3]);
    Pipe.sendAll(Integer.parseInt(args[2]), (stamp, body) -> {
      var record = new ProducerRecord<>(args[1], keyed ? stamp : null, body);
      producer.send(record, (metadata, error) -> Pipe.published(stamp, error));
    });
  }
}
