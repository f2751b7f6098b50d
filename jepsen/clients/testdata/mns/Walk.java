import com.aliyun.mns.client.*;
import com.aliyun.mns.common.*;
import com.aliyun.mns.common.auth.SignVersion;
import com.aliyun.mns.common.http.ClientConfiguration;
import com.aliyun.mns.model.*;
import java.util.*;

/** Drives Alibaba's Java SDK with both signatures: Walk.java ENDPOINT KEY_ID SECRET. */
public class Walk {
    static final String TEXT = "a <b> & \"c\"\n\t\u00e9";

    static void same(Object got, Object want) {
        if (!Objects.equals(got, want)) throw new AssertionError("got " + got + ", want " + want);
    }

    public static void main(String[] args) throws Exception {
        for (SignVersion version : SignVersion.values()) {
            ClientConfiguration config = new ClientConfiguration();
            config.setSignatureVersion(version);
            MNSClient client = MNSClientBuilder.create().accountEndpoint(args[0]).region("cn-hangzhou")
                .accessKeyId(args[1]).accessKeySecret(args[2]).clientConfiguration(config).build();
            try {
                CloudQueue queue = queues(client, "jobs-" + version);
                topics(client, queue, "jobs-" + version);
                queue.delete();
                same(queue.isQueueExist(), false);
            } finally {
                client.close();
            }
        }
    }

    static CloudQueue queues(MNSClient client, String name) throws Exception {
        QueueMeta meta = new QueueMeta();
        meta.setQueueName(name);
        meta.setVisibilityTimeout(600L);
        CloudQueue queue = client.createQueue(meta);
        meta.setPollingWaitSeconds(0);
        queue.setAttributes(meta);
        same(client.listQueue("jobs", null, 10).getResult().get(0).getVisibilityTimeout(), 600L);
        same(queue.popMessage(), null);

        Message message = new Message(TEXT);
        message.setUserProperties(Map.of("n", new MessagePropertyValue(7)));
        String id = queue.putMessage(message).getMessageId();
        same(queue.peekMessage().getMessageId(), id);
        Message got = queue.popMessage(30);
        same(got.getMessageBodyAsString(), TEXT);
        same(got.getUserProperties().get("n").getDataType(), PropertyType.NUMBER);
        queue.deleteMessage(queue.changeMessageVisibilityTimeout(got.getReceiptHandle(), 900));

        queue.batchPutMessage(List.of(new Message("a"), new Message("b")));
        List<String> handles = new ArrayList<>(List.of("bad"));
        for (Message m : queue.batchPopMessage(16, 30)) handles.add(m.getReceiptHandle());
        same(queue.getAttributes().getInactiveMessages(), 2L);
        try {
            queue.batchDeleteMessage(handles);
            throw new AssertionError("a bad handle was accepted");
        } catch (ServiceHandlingRequiredException e) {
            same(((BatchDeleteException) e.getCause()).getErrorMessages().keySet(), Set.of("bad"));
        }
        same(queue.getAttributes().getInactiveMessages(), 0L);
        return queue;
    }

    static void topics(MNSClient client, CloudQueue queue, String queueName) throws Exception {
        TopicMeta meta = new TopicMeta();
        meta.setTopicName("events");
        CloudTopic topic = client.createTopic(meta);
        SubscriptionMeta subscription = new SubscriptionMeta();
        subscription.setSubscriptionName("s");
        subscription.setEndpoint(topic.generateQueueEndpoint(queueName));
        topic.subscribe(subscription);
        subscription.setFilterTag("red");
        topic.setSubscriptionAttr(subscription);
        same(topic.listSubscriptions("", "", 10).getResult().get(0).getFilterTag(), "red");
        for (String tag : List.of("blue", "red")) {
            TopicMessage message = new RawTopicMessage();
            message.setMessageBody(tag);
            message.setMessageTag(tag);
            topic.publishMessage(message);
        }
        List<Message> copies = queue.batchPopMessage(16, 30);
        same(copies.size(), 1);
        same(copies.get(0).getMessageBodyAsRawString().contains("<Message>red</Message>"), true);
        topic.delete();
    }
}
