import java.util.concurrent.*;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.autoconfigure.RocketMQAutoConfiguration;
import org.apache.rocketmq.spring.core.*;
import org.springframework.boot.SpringApplication;
import org.springframework.core.io.DefaultResourceLoader;

/** Sends and listens with rocketmq-spring-boot-starter. Arguments: address, access key id, secret. */
public class Spring {
  static final BlockingQueue<String> got = new LinkedBlockingQueue<>();

  @RocketMQMessageListener(topic = "greetings", consumerGroup = "spring", selectorExpression = "kind")
  public static class Listener implements RocketMQListener<String> {
    public void onMessage(String text) { got.add(text); }
  }

  public static void main(String[] args) throws Exception {
    System.setProperty("rocketmq.name-server", args[0]);
    System.setProperty("rocketmq.producer.group", "shop");
    for (String role : new String[] {"producer", "consumer"}) {
      System.setProperty("rocketmq." + role + ".access-key", args[1]);
      System.setProperty("rocketmq." + role + ".secret-key", args[2]);
    }
    var loader = new DefaultResourceLoader(Spring.class.getClassLoader());
    try (var context = new SpringApplication(loader, RocketMQAutoConfiguration.class, Listener.class).run()) {
      context.getBean(RocketMQTemplate.class).syncSend("greetings:kind", "hello", 30_000);
      String text = got.take();
      if (!text.equals("hello")) throw new AssertionError(text);
    }
    System.exit(0);
  }
}
