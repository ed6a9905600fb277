import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** A stock gRPC push consumer, with the arguments and the output of Application. */
public final class GrpcApplication {
    public static void main(String[] args) throws Exception {
        ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(ClientConfiguration.newBuilder().setEndpoints(args[0]).enableSsl(false)
                .setRequestTimeout(Duration.ofSeconds(15)).build())
            .setConsumerGroup(args[1])
            .setSubscriptionExpressions(Map.of("orders", FilterExpression.SUB_ALL))
            .setMessageListener(message -> {
                System.out.println(args[1] + " " + String.join(" ", message.getKeys()));
                return ConsumeResult.SUCCESS;
            })
            .build();
        Thread.currentThread().join();
    }
}
