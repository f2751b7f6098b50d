package example;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class BillingTest {
    private static final String BROKERS = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    private static final String CONTROL = System.getenv("WEIRTEST_CONTROL");

    /** Sends "heal" or "resume" to weir dev run. The response to "heal" comes once every broker serves. */
    private static void control(String action) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(CONTROL + "/" + action)).POST(HttpRequest.BodyPublishers.noBody());
        try (var client = HttpClient.newHttpClient()) {
            var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
            assertEquals(200, response.statusCode(), response.body());
        }
    }

    @BeforeEach
    void resumeFaults() throws Exception {
        assertNotNull(CONTROL, "these tests need a cluster; run them with: weir dev run -- mvn test");
        control("resume");
    }

    @Test
    void eachOrderIsChargedOnce() throws Exception {
        List<String> orders = List.of("abcdefghijklmnopqrstuvwxyz".split(""));
        Billing.charge(BROKERS, "charges", orders);

        control("heal");
        List<String> charges = new ArrayList<>();
        Map<String, Object> config = Map.of("bootstrap.servers", BROKERS, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition("charges", 0)));
            while (!charges.contains("z")) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> charges.add(record.value()));
            }
        }
        assertEquals(String.join(" ", orders), String.join(" ", charges));
    }
}
