import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * The stock producers and consumers of scripts/test-moving, for the clients 4.9.4 and 5.3.3. jepsen/cmd/moving writes a
 * command on each line, and reads the events. A body has the message's number, and the time at which it is due.
 */
public final class Applications {
    /** The machine is shared by all servers and clients, so the default of 3 s would measure its load. */
    static final int SEND_TIMEOUT = 20_000;
    static final int DEFAULT_SEND_TIMEOUT = 3_000;
    static final int BATCH = 100;
    static final int KEYS = 16;
    static final boolean TRACE = Boolean.getBoolean("trace");

    static final PrintStream events = new PrintStream(new BufferedOutputStream(System.out, 1 << 16));
    static final Map<String, AtomicInteger> numbers = new ConcurrentHashMap<>();
    static final Map<String, List<AutoCloseable>> running = new ConcurrentHashMap<>();
    static String servers;

    interface Sender {
        void send(int number) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; events.flush()) {
            try {
                carryOut(line.split(" "));
                events.println("done");
            } catch (Exception e) {
                e.printStackTrace();
                events.println("refused " + e.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    static void carryOut(String[] words) throws Exception {
        switch (words[0]) {
            case "servers":
                servers = words[1];
                break;
            case "produce":
                produce(words[1], words[2], Integer.parseInt(words[3]), words[4]);
                break;
            case "consume":
                consume(words[1], words[2], words[3], words[4]);
                break;
            case "stop":
                for (AutoCloseable client : running.getOrDefault(words[1], List.of())) {
                    client.close();
                }
                running.remove(words[1]);
                break;
            default: // "flush"
        }
    }

    static void keep(String name, AutoCloseable client) {
        running.computeIfAbsent(name, n -> new ArrayList<>()).add(client);
    }

    static RPCHook user() {
        String secret = System.getProperty("secret");
        return secret == null ? null : new AclClientRPCHook(new SessionCredentials("application", secret));
    }

    /** Each instance has its own connections and routes, as a process of its own would. */
    static void place(ClientConfig client, String instance) {
        client.setNamesrvAddr(servers);
        client.setInstanceName(instance);
    }

    /** A step of the wall clock must not count as a delay. */
    static long millis() {
        return System.nanoTime() / 1_000_000;
    }

    static byte[] body(int number, long delay) {
        return (number + " " + (millis() + delay)).getBytes();
    }

    static int numberOf(byte[] body) {
        return Integer.parseInt(new String(body).split(" ")[0]);
    }

    static boolean rollsBack(int number) {
        return number % 7 == 3;
    }

    static boolean needsCheck(int number) {
        return number % 5 == 0;
    }

    /** Reports a delivery, or returns false if the listener is to fail it. */
    static boolean take(String group, byte[] body, boolean mayFail) {
        String[] words = new String(body).split(" ");
        if (mayFail && Integer.parseInt(words[0]) % 97 == 0) {
            return false;
        }
        events.println("got " + group + " " + words[0] + " " + (millis() - Long.parseLong(words[1])));
        return true;
    }

    static void produce(String kind, String topic, int rate, String instance) throws Exception {
        Sender sender = kind.startsWith("grpc") ? Grpc.sender(kind, topic, instance) : sender(kind, topic, instance);
        AtomicInteger next = numbers.computeIfAbsent(topic, t -> new AtomicInteger());
        int count = kind.equals("batch") ? BATCH : 1;
        var stopped = new CountDownLatch(1);
        Thread loop = new Thread(() -> {
            for (long due = System.nanoTime(); stopped.getCount() > 0; due += 1_000_000_000L * count / rate) {
                LockSupport.parkNanos(due - System.nanoTime());
                int number = next.getAndAdd(count);
                try {
                    long began = millis();
                    sender.send(number);
                    if (millis() - began > DEFAULT_SEND_TIMEOUT) {
                        events.println("slow " + topic);
                        events.flush();
                    }
                    boolean withdrawn = kind.endsWith("transaction") && rollsBack(number);
                    events.println((withdrawn ? "withdrawn " : "sent ") + topic + " " + number + " " + count);
                } catch (Exception e) {
                    events.println("failed " + topic + " " + number + " " + count + " "
                        + (e + " " + e.getCause()).replace('\n', ' '));
                    events.flush();
                }
            }
        });
        loop.start();
        keep("sends", () -> {
            stopped.countDown();
            loop.join();
        });
    }

    static Sender sender(String kind, String topic, String instance) throws Exception {
        var producer = new TransactionMQProducer(null, kind + "-" + topic, user(), TRACE, null);
        place(producer, instance);
        producer.setSendMsgTimeout(SEND_TIMEOUT);
        producer.setTransactionListener(new Outcomes());
        producer.start();
        keep("producers", producer::shutdown);
        return number -> {
            Message message = new Message(topic, body(number, 0));
            switch (kind) {
                case "batch":
                    List<Message> batch = new ArrayList<>();
                    for (int i = 0; i < BATCH; i++) {
                        batch.add(new Message(topic, body(number + i, 0)));
                    }
                    producer.send(batch);
                    return;
                case "keyed":
                    producer.send(message, new SelectMessageQueueByHash(), number % KEYS);
                    return;
                case "transaction":
                    producer.sendMessageInTransaction(message, null);
                    return;
                case "delay":
                    message.setBody(body(number, 5000));
                    message.setDelayTimeLevel(2);
                    break;
                case "timer":
                    message.setBody(body(number, 5000));
                    message.setDelayTimeMs(5000);
                    break;
                default:
            }
            producer.send(message);
        };
    }

    static final class Outcomes implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
            return needsCheck(numberOf(message.getBody())) ? LocalTransactionState.UNKNOW : outcome(message);
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return outcome(message);
        }

        static LocalTransactionState outcome(Message message) {
            return rollsBack(numberOf(message.getBody()))
                ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
        }
    }

    static void consume(String kind, String topic, String group, String instance) throws Exception {
        if (kind.equals("grpc")) {
            keep(group, Grpc.consumer(topic, group, instance));
            return;
        }
        var consumer = new DefaultMQPushConsumer(group, user(), new AllocateMessageQueueAveragely(), TRACE, null);
        place(consumer, instance);
        consumer.setConsumeThreadMin(1);
        consumer.setConsumeThreadMax(1);
        consumer.subscribe(topic, "*");
        if (kind.equals("broadcasting")) { // The two releases have this type in different packages.
            Class<?> model = consumer.getClass().getMethod("getMessageModel").getReturnType();
            consumer.getClass().getMethod("setMessageModel", model)
                .invoke(consumer, model.getField("BROADCASTING").get(null));
        }
        if (kind.equals("pop")) {
            consumer.setClientRebalance(false);
        }
        boolean fails = kind.equals("retrying") || kind.equals("pop");
        if (kind.equals("orderly")) {
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                take(group, messages.get(0).getBody(), false);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            consumer.setConsumeMessageBatchMaxSize(fails ? 1 : 32);
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
                messages.stream().allMatch(m -> take(group, m.getBody(), fails && m.getReconsumeTimes() == 0))
                    ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        }
        try {
            consumer.start();
        } catch (RuntimeException e) { // The first connection was too slow, and the command will be repeated.
            consumer.shutdown();
            throw e;
        }
        keep(group, consumer::shutdown);
    }
}
