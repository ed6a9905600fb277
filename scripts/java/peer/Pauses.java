import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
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
 * Stock producers and consumers of each kind with default settings, for jepsen/cmd/gateway. The arguments are the name
 * servers and a prefix for names. Each line of the output is "EVENT CLIENT NUMBER MILLISECONDS", where the number is
 * that of a sent message or the queue of a received message.
 */
public final class Pauses {
    private static final String FEED_TOPIC = "feed", SENT_TOPIC = "sent";
    private static final long SEND_EVERY_NANOS = 50_000_000;
    private static String servers;

    private Pauses() {}

    public static void main(String[] args) {
        servers = args[0];
        try {
            for (String kind : List.of("push", "orderly", "broadcasting")) {
                startPush(kind, args[1] + "-" + kind, "first");
            }
            for (String member : List.of("first", "second", "third")) {
                startPush("orderly", args[1] + "-three-orderly", member);
            }
            startLite(args[1] + "-lite-pull");
            for (String kind : List.of("sync", "async", "keyed", "batch", "transaction", "one-way")) {
                startProducer(kind, args[1] + "-" + kind);
            }
        } catch (Exception e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        System.out.println("started");
    }

    private static void print(String event, String name, int number, Object detail) {
        System.out.println(event + " " + name + " " + number + " " + System.currentTimeMillis() + " " + detail);
        if (System.out.checkError()) { // The program that reads the output has ended.
            Runtime.getRuntime().halt(0);
        }
    }

    private static <C extends ClientConfig> C config(C c, String instance) {
        c.setNamesrvAddr(servers);
        c.setInstanceName(instance);
        return c;
    }

    private static void startProducer(String kind, String name) throws Exception {
        TransactionMQProducer producer = config(new TransactionMQProducer(name), name);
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
        new Thread(() -> {
            for (int n = 0;; n += 2) {
                try {
                    send(producer, kind, name, n);
                } catch (Exception e) {
                    print("failed", name, n, e);
                }
                LockSupport.parkNanos(SEND_EVERY_NANOS);
            }
        }).start();
    }

    private static Message message(String name, int n) {
        return new Message(SENT_TOPIC, (name + " " + n + "|").getBytes(UTF_8));
    }

    private static void send(TransactionMQProducer producer, String kind, String name, int n) throws Exception {
        Message m = message(name, n);
        switch (kind) {
            case "sync": producer.send(m); break;
            case "keyed": producer.send(m, (queues, x, key) -> queues.get(n / 2 % queues.size()), n); break;
            case "batch": producer.send(new ArrayList<>(List.of(m, message(name, n + 1)))); break;
            case "transaction": producer.sendMessageInTransaction(m, null); break;
            case "one-way": producer.sendOneway(m); break;
            default:
                producer.send(m, new SendCallback() {
                    @Override
                    public void onSuccess(SendResult r) {
                        print("sent", name, n, "");
                    }

                    @Override
                    public void onException(Throwable e) {
                        print("failed", name, n, e);
                    }
                });
                return;
        }
        print("sent", name, n, "");
    }

    private static void received(String name, List<MessageExt> messages) {
        for (MessageExt m : messages) {
            print("received", name, m.getQueueId(), "");
        }
    }

    private static void startPush(String kind, String name, String member) throws Exception {
        DefaultMQPushConsumer c = config(new DefaultMQPushConsumer(name), name + "-" + member);
        c.subscribe(FEED_TOPIC, "*");
        if (kind.equals("broadcasting")) { // The two versions have MessageModel in different packages.
            Class<?> model = c.getClass().getMethod("getMessageModel").getReturnType();
            c.getClass().getMethod("setMessageModel", model).invoke(c, model.getField("BROADCASTING").get(null));
        }
        if (kind.equals("orderly")) {
            c.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                received(name, messages);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                received(name, messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
        c.start();
    }

    private static void startLite(String name) throws Exception {
        DefaultLitePullConsumer c = config(new DefaultLitePullConsumer(name), name);
        c.subscribe(FEED_TOPIC, "*");
        c.start();
        new Thread(() -> {
            while (true) {
                received(name, c.poll(1000));
            }
        }).start();
    }
}
