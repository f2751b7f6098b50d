import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Counts words exactly once in a MiniCluster, and stops at a savepoint when its input closes. It has no consumer group,
 * so only the savepoint has its positions. Arguments: bootstrap servers, input topic, output topic, the sink's uid, the
 * directory for savepoints, and Flink settings of the form NAME=VALUE.
 */
public class FlinkCount {
    public static void main(String[] args) throws Exception {
        Configuration config = onLoopback();
        config.setString("execution.checkpointing.interval", "1s");
        config.setString("restart-strategy.type", "none");
        for (int i = 5; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            config.setString(setting[0], setting[1]);
        }
        var env = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        env.fromSource(source(args[0], args[1]), WatermarkStrategy.noWatermarks(), "words").uid("words")
            .map(word -> Tuple2.of(word, 1)).returns(Types.TUPLE(Types.STRING, Types.INT))
            .keyBy(count -> count.f0)
            .sum(1).uid("counts")
            .sinkTo(sink(args[0], args[2])).uid(args[3]);
        JobClient job = env.executeAsync();
        job.getJobExecutionResult().whenComplete((result, failure) -> {
            if (failure != null) {
                failure.printStackTrace();
                System.exit(1);
            }
        });
        System.in.readAllBytes();
        job.stopWithSavepoint(false, args[4], SavepointFormatType.CANONICAL).get();
        System.exit(0);
    }

    private static Configuration onLoopback() {
        Configuration config = new Configuration();
        for (String name : new String[] {
            "rest.address", "rest.bind-address", "jobmanager.rpc.address", "jobmanager.bind-host", "taskmanager.host",
            "taskmanager.bind-host",
        }) {
            config.setString(name, "127.0.0.1");
        }
        config.setString("rest.bind-port", "0");
        return config;
    }

    private static KafkaSource<String> source(String servers, String topic) {
        return KafkaSource.<String>builder()
            .setBootstrapServers(servers)
            .setTopics(topic)
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
    }

    private static KafkaSink<Tuple2<String, Integer>> sink(String servers, String topic) {
        return KafkaSink.<Tuple2<String, Integer>>builder()
            .setBootstrapServers(servers)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(topic)
            .setProperty("transaction.timeout.ms", "600000") // Flink's default exceeds the limit of both brokers
            .setRecordSerializer((count, context, timestamp) ->
                new ProducerRecord<>(topic, count.f0.getBytes(), count.f1.toString().getBytes()))
            .build();
    }
}
