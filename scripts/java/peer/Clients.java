import static java.nio.charset.StandardCharsets.UTF_8;

import com.alibaba.fastjson.JSON;
import com.alibaba.fastjson.JSONObject;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.message.MessageRequestMode;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Stock clients of RocketMQ 5.3.3 that jepsen/cmd/peer steers. Each line of the input is an order or an answer, and each
 * line of the output is an order's result or a question: listeners and checkers ask what to do. java.go there has the
 * fields. The consumers that pull also run with the jars of 4.9.4.
 */
public final class Clients {
    private static final int TIMEOUT_MILLIS = 30_000; // the machine may be busy
    private static final int TEN_MINUTES = 11; // among the delays of a consumer that pops

    private static final ExecutorService threads = Executors.newCachedThreadPool();
    private static final AtomicLong numbers = new AtomicLong();
    private static final Map<Long, CompletableFuture<String>> questions = new ConcurrentHashMap<>();
    private static final Map<Long, MessageExt> received = new ConcurrentHashMap<>(); // by question, while it is open
    private static final Map<String, DefaultMQProducer> producers = new ConcurrentHashMap<>();
    private static final Map<String, Runnable> ends = new ConcurrentHashMap<>();
    private static final Map<String, DefaultMQAdminExt> admins = new ConcurrentHashMap<>(); // by name servers

    private Clients() {}

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line; (line = in.readLine()) != null;) {
            JSONObject o = JSON.parseObject(line);
            if (o.getString("do").equals("answer")) {
                questions.remove(o.getLong("id")).complete(o.getString("value"));
            } else {
                threads.execute(() -> serve(o));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static void serve(JSONObject o) {
        String error = "";
        try {
            switch (o.getString("do")) {
                case "producer": producer(o); break;
                case "send": send(o); break;
                case "lite": case "assign": lite(o); break;
                case "push": case "orderly": case "pop": push(o); break;
                case "stop": ends.remove(o.getString("client")).run(); break;
                default: administer(o);
            }
        } catch (Exception e) {
            error = e + (e.getCause() == null ? "" : ": " + e.getCause());
        }
        System.out.println(JSON.toJSONString(Map.of("id", o.getLong("id"), "error", error)));
    }

    /** Waits for the answer, also when it is interrupted: a consumer that has vanished gets none. */
    private static String ask(JSONObject client, Message m) {
        long id = numbers.incrementAndGet();
        CompletableFuture<String> answer = new CompletableFuture<>();
        questions.put(id, answer);
        if (m instanceof MessageExt) {
            received.put(id, (MessageExt) m);
        }
        System.out.println(JSON.toJSONString(Map.of("id", id, "client", client.getString("client"), "topic", m.getTopic(),
                "body", new String(m.getBody(), UTF_8), "halfSent", !(m instanceof MessageExt))));
        String value = answer.join();
        received.remove(id);
        return value;
    }

    private static <C extends ClientConfig> C config(C c, JSONObject o) {
        c.setNamesrvAddr(o.getString("servers"));
        c.setInstanceName("i" + numbers.incrementAndGet());
        c.setMqClientApiTimeout(TIMEOUT_MILLIS);
        return c;
    }

    private static void producer(JSONObject o) throws Exception {
        TransactionMQProducer p = config(new TransactionMQProducer(o.getString("group")), o);
        p.setSendMsgTimeout(TIMEOUT_MILLIS);
        p.batchMaxDelayMs(TIMEOUT_MILLIS); // or two threads look every 5 ms for automatic batches, which are off
        p.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object argument) {
                return LocalTransactionState.valueOf(ask(o, m));
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return LocalTransactionState.valueOf(ask(o, m));
            }
        });
        p.start();
        producers.put(o.getString("client"), p);
        ends.put(o.getString("client"), p::shutdown);
    }

    private static void send(JSONObject o) throws Exception {
        DefaultMQProducer p = producers.get(o.getString("client"));
        String topic = o.getString("topic"), kind = o.getString("value");
        List<Message> all = new ArrayList<>();
        for (Object body : o.getJSONArray("bodies")) {
            all.add(new Message(topic, o.getString("tag"), body.toString().getBytes(UTF_8)));
        }
        Message m = all.get(0);
        SendResult result;
        switch (kind) {
            case "batch": result = p.send(all); break;
            case "received": result = sendOn(p, received.get(o.getLong("received")), m); break;
            case "transaction": result = p.sendMessageInTransaction(m, null); break;
            case "fifo":
                result = p.send(m, (queues, x, key) -> queues.get(Math.floorMod(key.hashCode(), queues.size())), o.getString("key"));
                break;
            case "level":
                m.setDelayTimeLevel(2);
                result = p.send(m);
                break;
            case "timer": case "recalled":
                m.setDeliverTimeMs(o.getLongValue("millis"));
                result = p.send(m);
                break;
            default: result = p.send(m);
        }
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new IllegalStateException(result.toString());
        }
        if (kind.equals("recalled")) {
            p.recallMessage(topic, result.getRecallHandle());
        }
    }

    /** Sends a received object with its properties. The consumer acknowledges by its topic, so that is put back. */
    private static SendResult sendOn(DefaultMQProducer p, MessageExt m, Message as) throws Exception {
        String topic = m.getTopic();
        byte[] body = m.getBody();
        m.setTopic(as.getTopic());
        m.setBody(as.getBody());
        try {
            return p.send(m);
        } finally {
            m.setTopic(topic);
            m.setBody(body);
        }
    }

    private static void push(JSONObject o) throws Exception {
        DefaultMQPushConsumer c = config(new DefaultMQPushConsumer(o.getString("group")), o);
        c.setConsumeThreadMin(o.getIntValue("threads"));
        c.setConsumeThreadMax(o.getIntValue("threads"));
        if (o.getString("do").equals("pop")) {
            c.setClientRebalance(false);
            c.setPopInvisibleTime(o.getLongValue("millis"));
        }
        if (o.containsKey("callbacks")) {
            c.setClientCallbackExecutorThreads(o.getIntValue("callbacks"));
        }
        if (o.getBooleanValue("broadcasts")) { // MessageModel is in another package in 4.9.4.
            Class<?> model = c.getClass().getMethod("getMessageModel").getReturnType();
            c.getClass().getMethod("setMessageModel", model).invoke(c, model.getField("BROADCASTING").get(null));
        }
        if (o.containsKey("retries")) {
            c.setMaxReconsumeTimes(o.getIntValue("retries"));
        }
        if (o.containsKey("value")) {
            c.setConsumeFromWhere(ConsumeFromWhere.valueOf(o.getString("value")));
        }
        for (Object topic : o.getJSONArray("topics")) {
            c.subscribe(topic.toString(), o.getString("tag"));
        }
        if (o.getString("do").equals("orderly")) {
            c.registerMessageListener((MessageListenerOrderly) (messages, context) -> ask(o, messages.get(0)).equals("succeed")
                    ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        } else {
            c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                String answer = ask(o, messages.get(0));
                if (answer.equals("put off")) {
                    context.setDelayLevelWhenNextConsume(TEN_MINUTES);
                }
                return answer.equals("succeed") ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
            });
        }
        c.start();
        ends.put(o.getString("client"), c::shutdown);
    }

    /** A lite pull consumer has no retries: the application repeats a message itself, and commits after each batch. */
    private static void lite(JSONObject o) throws Exception {
        DefaultLitePullConsumer c = config(new DefaultLitePullConsumer(o.getString("group")), o);
        c.setAutoCommit(false);
        List<String> topics = o.getJSONArray("topics").toJavaList(String.class);
        c.setPullThreadNums(Math.max(c.getPullThreadNums(), topics.size())); // Each waiting pull takes a thread.
        if (o.getString("do").equals("assign")) {
            c.start();
            List<MessageQueue> queues = new ArrayList<>();
            for (String topic : topics) {
                queues.addAll(queuesOf(c, topic));
            }
            c.assign(queues);
        } else {
            for (String topic : topics) {
                c.subscribe(topic, o.getString("tag"));
            }
            c.start();
        }
        ends.put(o.getString("client"), c::shutdown);
        threads.execute(() -> {
            while (c.isRunning()) {
                for (MessageExt m : c.poll(1000)) {
                    while (!ask(o, m).equals("succeed")) {
                        Thread.yield();
                    }
                }
                c.commitSync();
            }
        });
    }

    /** Tries again, because 4.9.4 waits only 3 s for a route, whatever its settings are. */
    private static Collection<MessageQueue> queuesOf(DefaultLitePullConsumer c, String topic) throws MQClientException {
        for (int tries = 1;; tries++) {
            try {
                return c.fetchMessageQueues(topic);
            } catch (MQClientException e) {
                if (tries == 10) {
                    throw e;
                }
            }
        }
    }

    private static DefaultMQAdminExt admin(JSONObject o) throws Exception {
        if (!admins.containsKey(o.getString("servers"))) {
            DefaultMQAdminExt a = config(new DefaultMQAdminExt(TIMEOUT_MILLIS), o);
            a.start();
            admins.put(o.getString("servers"), a);
        }
        return admins.get(o.getString("servers"));
    }

    /**
     * What mqadmin does. RaftMQ is mostly administered with its own commands. One call at a time: the client waits
     * only 3 s for another thread that connects.
     */
    private static synchronized void administer(JSONObject o) throws Exception {
        DefaultMQAdminExt a = admin(o);
        String broker = o.getString("broker"), topic = o.getString("topic"), group = o.getString("group");
        switch (o.getString("do")) {
            case "topic":
                TopicConfig t = new TopicConfig(topic, o.getIntValue("queues"), o.getIntValue("queues"), 6);
                if (o.containsKey("value")) {
                    t.setAttributes(Map.of("+message.type", o.getString("value")));
                }
                a.createAndUpdateTopicConfig(broker, t);
                break;
            case "group":
                SubscriptionGroupConfig g = new SubscriptionGroupConfig();
                g.setGroupName(group);
                g.setRetryMaxTimes(o.getIntValue("retries"));
                g.setConsumeMessageOrderly(o.getBooleanValue("orderly"));
                a.createAndUpdateSubscriptionGroupConfig(broker, g);
                break;
            case "mode":
                a.setMessageRequestMode(broker, topic, group, MessageRequestMode.valueOf(o.getString("value")), 0, TIMEOUT_MILLIS);
                break;
            case "reset to time": a.resetOffsetByTimestamp(topic, group, o.getLongValue("millis"), true); break;
            case "reset to offset": a.resetOffsetByQueueId(broker, group, topic, 0, o.getLongValue("offset")); break;
            case "delete group": a.deleteSubscriptionGroup(broker, group, true); break;
            case "delete topic": a.deleteTopicInBroker(java.util.Set.of(broker), topic); break;
            default: throw new IllegalArgumentException("no order " + o.getString("do"));
        }
    }
}
