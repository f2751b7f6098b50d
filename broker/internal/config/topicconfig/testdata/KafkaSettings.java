// Prints kafka-4.4.tsv: each topic setting of Apache Kafka with its type, default, broker synonym and the probe
// values that Kafka accepts. Put org.apache.kafka:kafka-storage:4.4.0 and its dependencies on the class path:
//
//	java -cp "$JARS" KafkaSettings.java > kafka-4.4.tsv
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.log.LogConfig;

public class KafkaSettings {
    static final String PROBES = "|x|-131073|-131072|-3|-2|-1|0|1| 3 |+4|9|10|17|18|22|23|1023|1024|1048575|1048576"
        + "|2147483648|9223372036854775807|9223372036854775808|0.5|1.5|TRUE|false|delete|compact|compact, delete"
        + "|delete,delete|delete,|Delete|producer|uncompressed|none|gzip|snappy|lz4|zstd|CreateTime|LogAppendTime"
        + "|*|0:1|0:1, 1:2|0:1,*|0:";

    public static void main(String[] args) {
        System.out.println(PROBES);
        for (var key : new TreeMap<>(LogConfig.configKeys()).values()) {
            var accepted = new StringBuilder();
            for (String probe : PROBES.split("\\|")) {
                try {
                    LogConfig.validate(Map.of(key.name, probe));
                    accepted.append('y');
                } catch (RuntimeException e) {
                    accepted.append('-');
                }
            }
            System.out.println(String.join("\t", key.name, key.type.name(),
                ConfigDef.convertToString(key.defaultValue, key.type),
                ServerTopicConfigSynonyms.TOPIC_CONFIG_SYNONYMS.getOrDefault(key.name, ""), accepted));
        }
    }
}
