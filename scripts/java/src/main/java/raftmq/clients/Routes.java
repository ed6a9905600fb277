package raftmq.clients;

import static raftmq.clients.Kit.check;
import static raftmq.clients.Kit.message;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** What applications see of routes while no node fails, also after their clients have asked for routes again. */
final class Routes {
    private Routes() {}

    static void register(Map<String, Main.Test> tests) {
        tests.put("routes-keys", Routes::keys);
        tests.put("routes-read", Routes::read);
        tests.put("routes-one-queue", Routes::oneQueue);
        tests.put("routes-give-up", Routes::giveUp);
        tests.put("routes-send-back", Routes::sendBack);
    }

    /** A key is in the queue that RocketMQ gives it, from the send that creates the topic on, and the shares are even. */
    private static void keys(Kit k) throws Exception {
        k.polling = true;
        String topic = k.unique("auto");
        DefaultMQProducer p = k.producer();
        int queues = p.getDefaultTopicQueueNums();
        for (int round = 0; round < 2; round++) {
            for (int i = 0; i < 50; i++) {
                String key = "customer " + 31 * i;
                int queue = p.send(message(topic, "T", key), new SelectMessageQueueByHash(), key).getMessageQueue().getQueueId();
                check(queue == Math.abs(key.hashCode() % queues), "round %d: %s is in queue %d", round, key, queue);
            }
            int listed = k.standby() ? 2 * queues : queues;
            Kit.await("a list of " + listed + " queues", Kit.LONG, () -> {
                var own = p.getDefaultMQProducerImpl().getTopicPublishInfoTable().get(topic);
                return own.getMessageQueueList().size() == listed;
            });
        }
        Map<Integer, Integer> shares = new HashMap<>();
        for (MessageQueue q : p.fetchPublishMessageQueues(topic)) {
            shares.merge(p.send(message(topic, "T", "share"), q).getMessageQueue().getQueueId(), 1, Integer::sum);
        }
        check(shares.size() == queues && shares.values().stream().distinct().count() == 1, "shares: %s", shares);
    }

    /** Each queue that a producer sees can be read. */
    @SuppressWarnings("deprecation")
    private static void read(Kit k) throws Exception {
        k.polling = true;
        String topic = k.topic("t", 3);
        DefaultMQProducer p = k.producer();
        DefaultMQPullConsumer c = k.config(new DefaultMQPullConsumer(k.unique("cg")));
        c.start();
        k.end(c::shutdown);
        for (MessageQueue listed : p.fetchPublishMessageQueues(topic)) {
            SendResult r = p.send(message(topic, "T", "for " + listed.getBrokerName()), listed);
            MessageQueue q = r.getMessageQueue();
            PullResult pulled = Pull.pull(k, c, q, r.getQueueOffset());
            check(pulled.getMsgFoundList() != null && pulled.getMsgFoundList().get(0).getMsgId().equals(r.getMsgId()), "%s: %s", q, pulled);
            check(c.maxOffset(q) == r.getQueueOffset() + 1 && c.minOffset(q) == 0 && c.searchOffset(q, 1) == 0, "offsets of %s", q);
        }
    }

    /** One thread's asynchronous sends to a topic of one queue are stored in their order. */
    private static void oneQueue(Kit k) throws Exception {
        k.polling = true;
        String topic = k.topic("t", 1);
        DefaultMQProducer p = k.producer();
        p.setAsyncSenderExecutor(Executors.newSingleThreadExecutor());
        p.send(message(topic, "T", "first"));
        List<CompletableFuture<SendResult>> results = new ArrayList<>();
        for (int i = 0; i < 200; i++) {
            CompletableFuture<SendResult> result = new CompletableFuture<>();
            results.add(result);
            p.send(message(topic, "T", "body " + i), new SendCallback() {
                @Override
                public void onSuccess(SendResult r) {
                    result.complete(r);
                }

                @Override
                public void onException(Throwable e) {
                    result.completeExceptionally(e);
                }
            });
        }
        for (int i = 0; i < results.size(); i++) {
            long offset = results.get(i).get(Kit.LONG, TimeUnit.SECONDS).getQueueOffset();
            check(offset == i + 1, "send %d is at offset %d", i + 1, offset);
        }
    }

    /** Waits until the consumer has the route that it gets for its retry topic once its group has not changed for a while. */
    private static void awaitCalm(DefaultMQPushConsumer c) throws Exception {
        Kit.await("a retry route without brokers", Kit.LONG, () -> {
            var route = c.getDefaultMQPushConsumerImpl().getmQClientFactory().getAnExistTopicRouteData("%RETRY%" + c.getConsumerGroup());
            // A name server whose own broker group lacks the consumer's topic always names the brokers.
            boolean elsewhere = route != null && !Kit.PLACEMENT.isEmpty()
                    && route.getQueueDatas().stream().noneMatch(q -> q.getBrokerName().equals("raftmq-a"));
            return elsewhere || route != null && route.getBrokerDatas().isEmpty() != Kit.GATEWAY; // A gateway's route stays whole.
        });
    }

    /** An orderly consumer gives a message up by a send to its retry topic, and then gets the next one. */
    private static void giveUp(Kit k) throws Exception {
        k.polling = true;
        String topic = k.topic("t", 1), cg = k.unique("cg");
        Seen seen = new Seen();
        DefaultMQPushConsumer c = k.push(cg);
        c.setMaxReconsumeTimes(3);
        c.setSuspendCurrentQueueTimeMillis(10);
        c.subscribe(topic, "*");
        c.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            seen.add(messages.get(0));
            boolean bad = Kit.text(messages.get(0).getBody()).equals("bad");
            return bad ? ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT : ConsumeOrderlyStatus.SUCCESS;
        });
        c.start();
        awaitCalm(c);
        DefaultMQProducer p = k.producer();
        p.send(message(topic, "T", "bad"));
        p.send(message(topic, "T", "good"));
        Kit.await("the message behind the bad one", Kit.LONG, () -> seen.bodies().contains("good"));
        check(seen.messages().size() == 5, "%d tries of the bad message, RocketMQ makes 4", seen.messages().size() - 1);
        long dead = p.maxOffset(new MessageQueue("%DLQ%" + cg, p.fetchPublishMessageQueues(topic).get(0).getBrokerName(), 0));
        check(dead == 1, "%d dead letters", dead);
    }

    /** When the broker refuses to take a message back, a concurrent consumer sends it to its retry topic itself. */
    @SuppressWarnings("deprecation")
    private static void sendBack(Kit k) throws Exception {
        k.polling = true;
        String topic = k.topic("t", 2);
        Seen seen = new Seen();
        DefaultMQPushConsumer c = k.push(k.unique("cg"), topic, "*", seen);
        k.producer().send(message(topic, "T", "again"));
        k.consumed(seen, List.of("again"));
        awaitCalm(c);
        MessageExt m = seen.messages().get(0);
        m.setCommitLogOffset(Long.MAX_VALUE); // as if it had been deleted
        c.sendMessageBack(m, 1, m.getBrokerName()); // throws if that send fails
    }
}
