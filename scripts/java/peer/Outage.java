import static java.nio.charset.StandardCharsets.UTF_8;

import com.alibaba.fastjson.JSON;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Stock clients of RocketMQ 4.9.4 or 5.3.3 with their default timeouts, which jepsen/cmd/peer steers through an outage.
 * The arguments are the name servers and a name for the producer. Each line of the input is "send KIND TOPIC BODY" or
 * "start KIND TOPIC GROUP". Each line of the output is an event; outage_clients.go there has the fields.
 */
public final class Outage {
    private static final ExecutorService threads = Executors.newCachedThreadPool();
    private static String servers;
    private static TransactionMQProducer producer;

    private Outage() {}

    public static void main(String[] args) throws Exception {
        servers = args[0];
        producer = config(new TransactionMQProducer(args[1]), args[1]);
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object argument) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        producer.start();
        for (Scanner in = new Scanner(System.in, UTF_8); in.hasNextLine();) {
            String[] words = in.nextLine().split(" ");
            threads.execute(() -> serve(words[0], words[1], words[2], words[3]));
        }
        Runtime.getRuntime().halt(0);
    }

    private static void serve(String action, String kind, String topic, String name) {
        try {
            if (action.equals("send")) {
                send(kind, topic, name);
            } else if (kind.equals("lite")) {
                startLite(topic, name);
            } else {
                startPush(kind, topic, name);
            }
            System.out.println(JSON.toJSONString(Map.of("done", name)));
        } catch (Exception e) {
            System.err.println(name + ": " + e + ": " + e.getCause());
            System.out.println(JSON.toJSONString(Map.of("failed", name)));
        }
    }

    private static <C extends ClientConfig> C config(C c, String name) {
        c.setNamesrvAddr(servers);
        c.setInstanceName(name);
        return c;
    }

    private static void send(String kind, String topic, String body) throws Exception {
        Message m = new Message(topic, body.getBytes(UTF_8));
        m.putUserProperty("amount", "1");
        switch (kind) {
            case "sync": producer.send(m); break;
            case "async": sendAsync(m); break;
            case "one-way": producer.sendOneway(m); break;
            case "batch": producer.send(new ArrayList<>(List.of(m))); break;
            case "transaction": producer.sendMessageInTransaction(m, null); break;
            case "keyed":
                producer.send(m, (queues, x, key) -> queues.get(Math.floorMod(key.hashCode(), queues.size())), body);
                break;
            case "delayed":
                m.setDelayTimeLevel(1);
                producer.send(m);
                break;
            case "timer":
                m.getProperties().put("TIMER_DELAY_SEC", "2"); // 4.9.4 has no method for it.
                producer.send(m);
                break;
            default: throw new IllegalArgumentException("no kind of send " + kind);
        }
    }

    private static void sendAsync(Message m) throws Exception {
        CompletableFuture<SendResult> result = new CompletableFuture<>();
        producer.send(m, new SendCallback() {
            @Override
            public void onSuccess(SendResult r) {
                result.complete(r);
            }

            @Override
            public void onException(Throwable e) {
                result.completeExceptionally(e);
            }
        });
        result.get();
    }

    private static void received(String group, List<MessageExt> messages) {
        for (MessageExt m : messages) {
            System.out.println(JSON.toJSONString(Map.of("group", group, "body", new String(m.getBody(), UTF_8))));
        }
    }

    private static void startPush(String kind, String topic, String group) throws Exception {
        DefaultMQPushConsumer c = config(new DefaultMQPushConsumer(group), group);
        c.setConsumeThreadMin(2);
        c.subscribe(topic, kind.equals("sql92") ? MessageSelector.bySql("amount > 0") : MessageSelector.byTag("*"));
        if (kind.equals("broadcasting")) { // The two versions have MessageModel in different packages.
            Class<?> model = c.getClass().getMethod("getMessageModel").getReturnType();
            c.getClass().getMethod("setMessageModel", model).invoke(c, model.getField("BROADCASTING").get(null));
        }
        if (kind.equals("orderly")) {
            c.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                received(group, messages);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                received(group, messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
        c.start();
    }

    private static void startLite(String topic, String group) throws Exception {
        DefaultLitePullConsumer c = config(new DefaultLitePullConsumer(group), group);
        c.subscribe(topic, "*");
        c.start();
        threads.execute(() -> {
            while (c.isRunning()) {
                received(group, c.poll(1000));
            }
        });
    }
}
