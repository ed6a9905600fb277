import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** The gRPC clients of Applications. */
final class Grpc {
    static final ClientServiceProvider SDK = ClientServiceProvider.loadService();

    static ClientConfiguration at(String endpoints) {
        return ClientConfiguration.newBuilder().setEndpoints(endpoints).enableSsl(false)
            .setRequestTimeout(Duration.ofMillis(Applications.SEND_TIMEOUT)).build();
    }

    static byte[] bodyOf(MessageView message) {
        ByteBuffer buffer = message.getBody();
        byte[] body = new byte[buffer.remaining()];
        buffer.get(body);
        return body;
    }

    static Applications.Sender sender(String kind, String topic, String endpoints) throws Exception {
        var producer = SDK.newProducerBuilder().setClientConfiguration(at(endpoints)).setTopics(topic)
            .setTransactionChecker(message -> Applications.rollsBack(Applications.numberOf(bodyOf(message)))
                ? TransactionResolution.ROLLBACK : TransactionResolution.COMMIT)
            .build();
        Applications.keep("producers", producer);
        return number -> {
            var message = SDK.newMessageBuilder().setTopic(topic).setBody(Applications.body(number, 0)).build();
            if (kind.equals("grpc")) {
                producer.send(message);
                return;
            }
            var transaction = producer.beginTransaction();
            producer.send(message, transaction);
            if (Applications.needsCheck(number)) {
                return;
            }
            if (Applications.rollsBack(number)) {
                transaction.rollback();
            } else {
                transaction.commit();
            }
        };
    }

    static AutoCloseable consumer(String topic, String group, String endpoints) throws Exception {
        return SDK.newPushConsumerBuilder().setClientConfiguration(at(endpoints)).setConsumerGroup(group)
            .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).setConsumptionThreadCount(1)
            .setMessageListener(message -> Applications.take(group, bodyOf(message), message.getDeliveryAttempt() == 1)
                ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
            .build();
    }
}
