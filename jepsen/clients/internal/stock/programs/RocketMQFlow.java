import java.util.concurrent.Executors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** Sends and consumes with default clients. Arguments: the name server, the topic, and the size. */
public class RocketMQFlow {
  private static final int CALLERS = 64;

  public static void main(String[] args) throws Exception {
    Pipe.open();
    String topic = args[1];
    var consumer = new DefaultMQPushConsumer(topic);
    consumer.setNamesrvAddr(args[0]);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(message -> Pipe.received(message.getBody()));
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();

    var producer = new DefaultMQProducer(topic);
    producer.setNamesrvAddr(args[0]);
    producer.start();
    var callers = Executors.newFixedThreadPool(CALLERS);
    Pipe.sendAll(Integer.parseInt(args[2]), (stamp, body) -> callers.execute(() -> {
      try {
        var status = producer.send(new Message(topic, body)).getSendStatus();
        Pipe.published(stamp, status == SendStatus.SEND_OK ? null : new Exception(status.name()));
      } catch (Exception error) {
        Pipe.published(stamp, error);
      }
    }));
  }
}
