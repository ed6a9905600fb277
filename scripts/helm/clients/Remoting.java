import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** RocketMQ's client for Java with its defaults. Arguments: name, name servers. */
public final class Remoting {
  public static void main(String[] args) throws Exception {
    for (String topic : List.of(args[0] + "-plain", args[0] + "-keyed")) {
      Traffic.started(() -> consume(topic, args[1]));
      DefaultMQProducer producer = new DefaultMQProducer(topic);
      producer.setNamesrvAddr(args[1]);
      producer.start();
      Traffic.start(topic, (body, key) -> {
        Message m = new Message(topic, body);
        SendResult r =
            topic.endsWith("keyed") ? producer.send(m, new SelectMessageQueueByHash(), key) : producer.send(m);
        if (r.getSendStatus() != SendStatus.SEND_OK) {
          throw new IllegalStateException(r.toString());
        }
      });
    }
  }

  private static DefaultMQPushConsumer consume(String topic, String nameServers) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(topic);
    consumer.setNamesrvAddr(nameServers);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(m -> Traffic.report("received", topic, new String(m.getBody(), UTF_8)));
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    try {
      consumer.start();
    } catch (Exception e) {
      consumer.shutdown();
      throw e;
    }
    return consumer;
  }
}
