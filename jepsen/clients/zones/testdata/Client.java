import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Client produce|consume TOPIC SETTING=VALUE... An exception ends the process. */
public class Client {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        for (int i = 2; i < args.length; i++) {
            var pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        if (args[0].equals("produce")) {
            produce(args[1], settings);
        } else {
            consume(args[1], settings);
        }
    }

    /** Runs one command a line, and prints a line after each. */
    static void produce(String topic, Properties settings) throws Exception {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        if (settings.containsKey("transactional.id")) {
            producer.initTransactions();
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (var line = input.readLine(); line != null; line = input.readLine()) {
            var words = line.split(" ");
            switch (words[0]) {
                case "begin" -> producer.beginTransaction();
                case "commit" -> producer.commitTransaction();
                case "abort" -> producer.abortTransaction();
                case "send" -> {
                    var sent = new ArrayList<Future<?>>();
                    for (int i = 1; i < words.length; i += 2) {
                        var key = words[i].isEmpty() ? null : words[i];
                        sent.add(producer.send(new ProducerRecord<>(topic, key, words[i + 1])));
                    }
                    for (var future : sent) {
                        future.get();
                    }
                }
                default -> throw new IllegalArgumentException(words[0]);
            }
            System.out.println("ok");
        }
    }

    static void consume(String topic, Properties settings) {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(record.partition() + " " + record.offset() + " " + record.value());
            }
        }
    }
}
