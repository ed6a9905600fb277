import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/**
 * Stock clients with default settings for both sides of jepsen/cmd/pairs. The arguments are a name for the clients, and
 * then each side with its name servers. Each line of the input is "SIDE KIND TOPIC KEY BYTES" and makes one send. Each
 * line of the output is "EVENT SIDE KEY".
 */
public final class Pairs {
    private Pairs() {}

    public static void main(String[] args) {
        try {
            run(args);
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }

    private static void run(String[] args) throws Exception {
        Map<String, DefaultMQProducer> producers = new HashMap<>();
        for (int i = 1; i < args.length; i += 2) {
            String side = args[i];
            for (String kind : List.of("sync", "async")) {
                producers.put(side + kind, startProducer(side + "-" + args[0] + "-" + kind, args[i + 1]));
            }
            awaitRoute(producers.get(side + "sync"), side + "-home");
            startConsumer(side, side + "-" + args[0], args[i + 1]);
        }
        System.out.println("started");
        ExecutorService threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> threads.execute(() -> {
            String[] words = line.split(" ");
            byte[] body = new byte[Integer.parseInt(words[4])];
            ThreadLocalRandom.current().nextBytes(body);
            send(producers, words[0], words[1], new Message(words[2], "", words[3], body));
        }));
    }

    /** On a busy machine, the first request spends its 3 s on loading classes. A consumer would then not start. */
    private static void awaitRoute(DefaultMQProducer producer, String topic) {
        for (int tries = 0; tries < 5; tries++) {
            try {
                producer.fetchPublishMessageQueues(topic);
                return;
            } catch (Exception e) {
                System.err.println("no route yet: " + e);
            }
        }
    }

    private static void send(Map<String, DefaultMQProducer> producers, String side, String kind, Message m) {
        // The default of 3 s includes the compression, which takes that long for 4 MiB on a busy machine.
        long timeout = m.getBody().length > 1 << 20 ? 30_000 : 3_000;
        SendCallback ended = new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                System.out.println("sent " + side + " " + m.getKeys());
            }

            @Override
            public void onException(Throwable e) {
                System.out.println("failed " + side + " " + m.getKeys() + " " + e);
            }
        };
        try {
            if (kind.equals("sync")) {
                ended.onSuccess(producers.get(side + kind).send(m, timeout));
            } else {
                producers.get(side + kind).send(m, ended, timeout);
            }
        } catch (Exception e) {
            ended.onException(e);
        }
    }

    private static DefaultMQProducer startProducer(String name, String servers) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer(name);
        producer.setNamesrvAddr(servers);
        producer.setInstanceName(name);
        producer.start();
        return producer;
    }

    private static void startConsumer(String side, String name, String servers) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(name);
        consumer.setNamesrvAddr(servers);
        consumer.setInstanceName(name);
        consumer.subscribe(side + "-home", "*");
        consumer.subscribe(side + "-spread", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> System.out.println("received " + side + " " + m.getKeys()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }
}
