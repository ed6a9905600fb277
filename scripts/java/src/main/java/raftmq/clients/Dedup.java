package raftmq.clients;

import static raftmq.clients.Kit.check;
import static raftmq.clients.Kit.message;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** Topics with a window for retried sends. Only the administration client of 5.x can set a topic's attributes. */
final class Dedup {
    private Dedup() {}

    static void register(Map<String, Main.Test> tests) {
        if (Kit.five()) {
            tests.put("dedup", Dedup::once);
            tests.put("dedup-later", Dedup::later);
            tests.put("dedup-transactions", Dedup::transactions);
        }
    }

    private static String topic(Kit k) throws Exception {
        String topic = k.unique("t");
        TopicConfig t = new TopicConfig(topic, 3, 3, 6);
        TopicConfig.class.getMethod("setAttributes", Map.class).invoke(t, Map.of("+dedup.window", "10m"));
        DefaultMQAdminExt admin = k.admin();
        admin.createAndUpdateTopicConfig(k.leader(admin), t);
        return topic;
    }

    /** A lite pull consumer sends the object that it has received again with a delay, to try its job later. */
    private static void later(Kit k) throws Exception {
        String topic = topic(k);
        DefaultMQProducer p = k.producer();
        k.acknowledged(() -> p.send(message(topic, "T", "job")));
        DefaultLitePullConsumer c = k.lite(k.unique("cg"));
        c.subscribe(topic, "*");
        c.start();
        k.ready();
        AtomicInteger rounds = new AtomicInteger();
        Kit.await("the job has come six times", Kit.LONG, () -> {
            for (MessageExt m : c.poll(200)) {
                rounds.incrementAndGet();
                m.setDelayTimeLevel(1);
                k.acknowledged(() -> p.send(m));
            }
            return rounds.get() >= 6;
        });
    }

    /** One object is sent in 50 transactions, which are all committed. */
    private static void transactions(Kit k) throws Exception {
        String topic = topic(k);
        TransactionMQProducer p = new TransactionMQProducer(k.unique("pg"));
        p.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object arg) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        k.started(p);
        k.ready();
        Message m = message(topic, "T", "same");
        for (int i = 0; i < 50; i++) {
            k.acknowledged(() -> p.sendMessageInTransaction(m, null));
        }
        Kit.await("50 messages are stored", Kit.LONG, () -> read(k, topic).size() >= 50);
    }

    /** Four threads send each message until it is acknowledged, and some once more. The log has each one once. */
    private static void once(Kit k) throws Exception {
        String topic = topic(k);
        DefaultMQProducer p = k.producer();
        ExecutorService threads = Executors.newCachedThreadPool();
        k.end(threads::shutdownNow);
        List<Callable<List<String>>> senders = new ArrayList<>();
        for (String name : List.of("a", "b", "c", "d")) {
            senders.add(() -> send(k, p, topic, name));
        }
        Map<String, Integer> copies = new HashMap<>();
        for (Future<List<String>> sent : threads.invokeAll(senders)) {
            sent.get().forEach(body -> copies.put(body, 0));
        }
        read(k, topic).forEach(body -> copies.merge(body, 1, Integer::sum));
        copies.values().removeIf(n -> n == 1);
        check(copies.isEmpty(), "not stored exactly once: %s", copies);
    }

    private static List<String> send(Kit k, DefaultMQProducer p, String topic, String name) throws Exception {
        List<String> bodies = new ArrayList<>();
        Message m = null;
        for (int i = 0; k.more(i, 30); i++) {
            String body = name + i + (i % 7 == 0 ? " ".repeat(5000) : ""); // the client compresses large bodies
            if (i % 3 == 2) {
                m.setBody(body.getBytes()); // the object keeps its unique key
            } else {
                m = message(topic, "T", body);
            }
            Message sent = m;
            SendResult first = k.acknowledged(() -> p.send(sent));
            bodies.add(body);
            if (i % 5 == 0) {
                SendResult again = k.acknowledged(() -> p.send(sent));
                check(again.getOffsetMsgId().equals(first.getOffsetMsgId()) && again.getQueueOffset() == first.getQueueOffset()
                        && again.getMessageQueue().getQueueId() == first.getMessageQueue().getQueueId(), "first %s, then %s", first, again);
            }
        }
        return bodies;
    }

    @SuppressWarnings("deprecation")
    private static List<String> read(Kit k, String topic) throws Exception {
        DefaultMQPullConsumer c = k.config(new DefaultMQPullConsumer(k.unique("cg")));
        c.start();
        k.end(c::shutdown);
        List<String> bodies = new ArrayList<>();
        for (MessageQueue q : k.until(() -> c.fetchSubscribeMessageQueues(topic))) {
            for (PullResult r = Pull.pull(k, c, q, 0); r.getPullStatus() == PullStatus.FOUND; r = Pull.pull(k, c, q, r.getNextBeginOffset())) {
                r.getMsgFoundList().forEach(m -> bodies.add(Kit.text(m.getBody())));
            }
        }
        return bodies;
    }
}
