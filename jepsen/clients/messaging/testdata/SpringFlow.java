import java.io.PrintStream;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.autoconfigure.RocketMQAutoConfiguration;
import org.apache.rocketmq.spring.core.*;
import org.springframework.boot.SpringApplication;
import org.springframework.context.*;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.messaging.MessagingException;

/** Sends with rocketmq-spring-boot-starter until its input ends, and listens. */
public class SpringFlow {
  static final PrintStream events = System.out;
  static final String TOPIC = "spring-concurrent";

  @RocketMQMessageListener(topic = TOPIC, consumerGroup = "spring", tlsEnable = "true")
  public static class Listener implements RocketMQListener<String> {
    public void onMessage(String text) { events.println(TOPIC + ":received " + text.strip()); }
  }

  /** A cold JVM's first TLS handshake can outlast the 3 s that the starter allows. */
  static ApplicationContext start() {
    var loader = new DefaultResourceLoader(SpringFlow.class.getClassLoader());
    for (int attempt = 1; ; attempt++) {
      try {
        return new SpringApplication(loader, RocketMQAutoConfiguration.class, Listener.class).run();
      } catch (ApplicationContextException e) {
        if (attempt == 3) throw e;
      }
    }
  }

  public static void main(String[] args) throws Exception {
    System.setOut(System.err);
    System.setProperty("logging.level.root", "off");
    System.setProperty("spring.main.banner-mode", "off");
    System.setProperty("rocketmq.name-server", System.getProperty("rocketmq.namesrv.addr"));
    System.setProperty("rocketmq.producer.group", "spring");
    System.setProperty("rocketmq.producer.tls-enable", "true");
    var context = start();
    var count = new AtomicInteger();
    var sender = Executors.newSingleThreadScheduledExecutor();
    sender.scheduleWithFixedDelay(() -> {
      String name = "spring/" + count.incrementAndGet();
      try {
        context.getBean(RocketMQTemplate.class).syncSend(TOPIC, name + " ".repeat(5000));
        events.println(TOPIC + ":confirmed " + name);
      } catch (MessagingException e) {
        // It may arrive or not.
      }
    }, 0, 250, TimeUnit.MILLISECONDS);
    System.in.readAllBytes();
    sender.shutdown();
  }
}
