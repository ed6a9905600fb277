import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Stock clients of the topic "orders", for Java 4.9 and 5.x. The arguments are the name servers, and "producer" or
 * consumer groups. The name of a consumer group begins with its kind. Each message is printed as "WHO KEY".
 */
public final class Application {
    private static final String TOPIC = "orders";

    public static void main(String[] args) throws Exception {
        for (String name : List.of(args).subList(1, args.length)) {
            if (name.equals("producer")) {
                produce(args[0]);
            } else if (name.startsWith("lite")) {
                poll(args[0], name);
            } else {
                listen(args[0], name);
            }
        }
    }

    /** Reads lines "LABEL COUNT BYTES", and repeats each send until it is acknowledged. */
    private static void produce(String nameServers) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("producer");
        producer.setNamesrvAddr(nameServers);
        producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
        producer.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] fields = line.split(" ");
            for (int n = 1; n <= Integer.parseInt(fields[1]); n++) {
                String key = fields[0] + "-" + n;
                byte[] body = String.format("%-" + fields[2] + "s", key).getBytes(StandardCharsets.UTF_8);
                while (!send(producer, new Message(TOPIC, "", key, body), n)) {
                    Thread.sleep(200);
                }
                System.out.println("acknowledged " + key);
            }
        }
    }

    private static boolean send(DefaultMQProducer producer, Message message, int number) {
        try {
            producer.send(message, (queues, m, argument) -> queues.get(number % queues.size()), null);
            return true;
        } catch (Exception e) {
            System.err.println(e);
            return false;
        }
    }

    private static void listen(String nameServers, String group) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(nameServers);
        consumer.subscribe(TOPIC, "*");
        if (group.startsWith("broadcasting")) { // The two versions have the enum in different packages.
            consumer.setMessageModel(Enum.valueOf(consumer.getMessageModel().getDeclaringClass(), "BROADCASTING"));
        }
        if (group.startsWith("pop")) { // Only 5.x has the method.
            consumer.getClass().getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
        }
        if (group.startsWith("orderly")) {
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                print(group, messages);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                print(group, messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
        if (!start(consumer::start, consumer::shutdown)) {
            listen(nameServers, group);
        }
    }

    private static void poll(String nameServers, String group) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group);
        consumer.setNamesrvAddr(nameServers);
        consumer.subscribe(TOPIC, "*");
        if (!start(consumer::start, consumer::shutdown)) {
            poll(nameServers, group);
            return;
        }
        new Thread(() -> {
            while (consumer.isRunning()) {
                print(group, consumer.poll(500));
            }
        }).start();
    }

    private interface Start {
        void run() throws Exception;
    }

    /** Returns false if the start has failed. On a busy machine, a new JVM misses the 3 s of its first request. */
    private static boolean start(Start start, Runnable shutdown) throws InterruptedException {
        try {
            start.run();
        } catch (Exception e) {
            System.err.println(e);
            shutdown.run();
            Thread.sleep(1000);
            return false;
        }
        Runtime.getRuntime().addShutdownHook(new Thread(shutdown));
        return true;
    }

    private static void print(String group, List<MessageExt> messages) {
        for (MessageExt message : messages) {
            System.out.println(group + " " + message.getKeys());
        }
    }
}
