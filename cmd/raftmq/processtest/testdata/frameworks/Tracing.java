package shop;

import io.opentelemetry.api.GlobalOpenTelemetry;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.context.Scope;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/** Sends and consumes over both protocols under the OpenTelemetry agent. Each send has a trace of its own. */
final class Tracing {
    private static final Map<String, String> traceOfBody = new ConcurrentHashMap<>();

    static Driver.Sender start() throws Exception {
        Driver.Sender remoting = startRemoting();
        Driver.Sender grpc = startGrpc();
        return body -> {
            Span span = GlobalOpenTelemetry.getTracer("shop").spanBuilder("place " + body).startSpan();
            Driver.require(span.getSpanContext().isValid(), "the agent does not run");
            traceOfBody.put(body, span.getSpanContext().getTraceId());
            Driver.Sender sender = body.matches(".*[13579]") ? grpc : remoting;
            try (Scope scope = span.makeCurrent()) {
                sender.send(body);
            } finally {
                span.end();
            }
        };
    }

    /** A delivery counts only in the trace of its send. */
    private static void listen(String listener, String body) {
        if (Span.current().getSpanContext().getTraceId().equals(traceOfBody.get(body))) {
            Driver.listen(listener, body);
        } else {
            System.out.println(listener + " is outside the trace of " + body);
        }
    }

    private static Driver.Sender startRemoting() throws Exception {
        var consumer = new DefaultMQPushConsumer("billing", Driver.credentials());
        consumer.setNamesrvAddr(Driver.GATEWAY);
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            listen("billing", new String(messages.get(0).getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        var producer = new DefaultMQProducer("shop", Driver.credentials());
        producer.setNamesrvAddr(Driver.GATEWAY);
        producer.start();
        return body -> {
            var message = new Message("orders", body.getBytes());
            if (body.equals("delayed")) {
                message.setDelayTimeSec(2);
            }
            producer.send(message);
        };
    }

    private static Driver.Sender startGrpc() throws Exception {
        var provider = ClientServiceProvider.loadService();
        var configuration = ClientConfiguration.newBuilder()
            .setEndpoints(Driver.GATEWAY)
            .enableSsl(false)
            .setRequestTimeout(java.time.Duration.ofSeconds(20)) // The agent rewrites classes during the first call.
            .setCredentialProvider(new StaticSessionCredentialsProvider("shop", Driver.SECRET_KEY))
            .build();
        provider.newPushConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup("billing-grpc")
            .setSubscriptionExpressions(Map.of("orders", FilterExpression.SUB_ALL))
            .setMessageListener(message -> {
                listen("billing-grpc", StandardCharsets.UTF_8.decode(message.getBody()).toString());
                return ConsumeResult.SUCCESS;
            })
            .build();
        var producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics("orders").build();
        return body -> producer.send(provider.newMessageBuilder().setTopic("orders").setBody(body.getBytes()).build());
    }
}
