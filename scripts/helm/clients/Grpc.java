import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.producer.Producer;

/** RocketMQ's gRPC SDK for Java with its defaults. Arguments: name, endpoints. The keyed topic is of the type FIFO. */
public final class Grpc {
  public static void main(String[] args) throws Exception {
    ClientServiceProvider provider = ClientServiceProvider.loadService();
    ClientConfiguration configuration = ClientConfiguration.newBuilder().setEndpoints(args[1]).build();
    for (String topic : List.of(args[0] + "-plain", args[0] + "-keyed")) {
      Traffic.started(provider.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(topic)
          .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).setMessageListener(m -> {
            Traffic.report("received", topic, UTF_8.decode(m.getBody()).toString());
            return ConsumeResult.SUCCESS;
          })::build);
      Producer producer =
          Traffic.started(provider.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic)::build);
      Traffic.start(topic, (body, key) -> {
        MessageBuilder m = provider.newMessageBuilder().setTopic(topic).setBody(body);
        producer.send((topic.endsWith("keyed") ? m.setMessageGroup(key) : m).build());
      });
    }
  }
}
