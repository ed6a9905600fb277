package raftmq.clients;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * What clients feel when a command takes the leader away. Stock settings: sends time out after 3 s and are tried three times. Sends are
 * begun at a steady pace, each beside those that have not ended, as in an application of many threads.
 *
 * <pre>Gap --name-servers A;B;C --move COMMAND [--limit SECONDS [--kinds KIND,...]] [--failures N] [--tuned 1]</pre>
 *
 * The last words that COMMAND prints are when it took leadership away, in milliseconds since 1970, and how long it took the cluster
 * from there to have a leader that takes writes again, in seconds. Status 1 if a client (of sync, async, push, orderly, pull, or those named) has
 * its first success of a call that was begun later than that by more than the limit, or if more sends than N fail.
 */
public final class Gap {
    private Gap() {}

    private static final int PACE_MILLIS = 10;
    private static final int FEEDER_MILLIS = 500;
    private static final int QUEUES = 4;
    /** By then clients have asked for their routes again, in groups that have been calm for ten seconds. */
    private static final int CALM_MILLIS = 42_000;
    private static volatile boolean done;

    private final Map<String, Calls> calls = new LinkedHashMap<>();
    /** By kind of consumer and queue: when the newest message that it got was sent. */
    private final Map<String, Long> consumed = new ConcurrentHashMap<>();

    public static void main(String[] args) {
        try {
            System.exit(new Gap().run(args) ? 0 : 1);
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1); // clients leave threads behind that are no daemons
        }
    }

    private boolean run(String[] args) throws Exception {
        Map<String, String> options = new HashMap<>();
        for (int i = 0; i + 1 < args.length; i += 2) {
            options.put(args[i], args[i + 1]);
        }
        Kit k = new Kit("gap", options.get("--name-servers"), new Phase(true, 1));
        k.tuned = options.containsKey("--tuned");
        String topic = k.topic("t", QUEUES);
        for (String name : List.of("sync", "async", "keyed", "push", "orderly", "pull")) {
            calls.put(name, new Calls());
        }
        List<Thread> threads = new ArrayList<>();
        consumers(k, topic, threads);
        senders(k, topic, threads);
        settle(60);
        Thread.sleep(CALM_MILLIS);
        settle(60);
        Process p = new ProcessBuilder("bash", "-c", options.get("--move")).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        String printed = Kit.text(p.getInputStream().readAllBytes()).strip();
        if (p.waitFor() != 0) {
            throw new IllegalStateException("the leader was not moved");
        }
        String[] words = printed.split("\\s+");
        long change = Long.parseLong(words[words.length - 2]);
        double election = Double.parseDouble(words[words.length - 1]);
        // A client that asks for routes every 30 s is hit up to that time later.
        settle(90);
        done = true;
        for (Thread t : threads) {
            t.join(10_000);
        }
        double limit = Double.parseDouble(options.getOrDefault("--limit", "Infinity"));
        List<String> kinds = List.of(options.getOrDefault("--kinds", "sync,async,push,orderly,pull").split(","));
        System.out.printf(Locale.ROOT, "  a leader after %.2f s%n", election);
        boolean good = true;
        int failed = 0;
        for (Map.Entry<String, Calls> c : calls.entrySet()) {
            Calls.Gap g = c.getValue().gap(change);
            if (!c.getKey().equals("keyed")) { // which the client never sends again
                failed += g.failed;
            }
            String verdict = "";
            if (kinds.contains(c.getKey()) && g.first > election + limit) {
                good = false;
                verdict = " TOO LONG";
            }
            System.out.printf("  %-7s %s%s%n", c.getKey(), g, verdict);
        }
        if (options.containsKey("--failures") && failed > Integer.parseInt(options.get("--failures"))) {
            System.out.println("  " + failed + " FAILED");
            good = false;
        }
        return good;
    }

    /** Waits until sends that are begun now succeed and each queue has its consumers. */
    private void settle(int seconds) throws Exception {
        long now = Calls.now();
        Kit.await("everybody goes on", seconds, () -> calls.get("sync").succeeded(now) && calls.get("async").succeeded(now) && calls.get("keyed").succeeded(now)
                && consumed.values().stream().filter(born -> born > now).count() == 3 * QUEUES);
    }

    private static void thread(List<Thread> threads, Runnable r) {
        Thread t = new Thread(r);
        t.setDaemon(true);
        threads.add(t);
        t.start();
    }

    /** Consumers can only be timed with messages to consume: this producer finds a new leader at once, in every way. */
    private static DefaultMQProducer feeder(Kit k) throws Exception {
        DefaultMQProducer feeder = new DefaultMQProducer(k.unique("feeder"));
        // A request for routes that is written to a dying leader lasts until its timeout, and delays the next request.
        feeder.setMqClientApiTimeout(FEEDER_MILLIS);
        k.polling = true;
        k.started(feeder);
        k.polling = false;
        return feeder;
    }

    private void senders(Kit k, String topic, List<Thread> threads) throws Exception {
        DefaultMQProducer sync = k.producer(), async = k.producer(), keyed = k.producer();
        ExecutorService each = Executors.newCachedThreadPool(r -> {
            Thread t = new Thread(r);
            t.setDaemon(true);
            return t;
        });
        sending(threads, each, "sync", PACE_MILLIS, () -> sync.send(new Message(topic, Kit.bytes("s"))));
        DefaultMQProducer feeder = feeder(k);
        ticking(threads, 2 * PACE_MILLIS, () -> each.submit(() -> feeder.send(new Message(topic, Kit.bytes("f")), FEEDER_MILLIS)));
        // All of one key, whose queue is the first one: it is not a standby name's.
        sending(threads, each, "keyed", 10 * PACE_MILLIS,
                () -> keyed.send(new Message(topic, Kit.bytes("k")), (queues, m, key) -> queues.get((int) key % queues.size()), 0));
        ticking(threads, PACE_MILLIS, () -> {
            long begin = Calls.now();
            try {
                async.send(new Message(topic, Kit.bytes("a")), new SendCallback() {
                    @Override
                    public void onSuccess(SendResult r) {
                        calls.get("async").ok(begin);
                    }

                    @Override
                    public void onException(Throwable e) {
                        calls.get("async").add(begin, e);
                    }
                });
            } catch (Exception e) {
                calls.get("async").add(begin, e);
            }
        });
    }

    /** Begins a synchronous send at each tick, each on a thread of its own. */
    private void sending(List<Thread> threads, ExecutorService each, String kind, int pace, Callable<SendResult> send) {
        ticking(threads, pace, () -> each.execute(() -> {
            long begin = Calls.now();
            try {
                SendResult r = send.call();
                calls.get(kind).add(begin, r.getSendStatus() == SendStatus.SEND_OK ? null : new IllegalStateException(r.toString()));
            } catch (Exception e) {
                calls.get(kind).add(begin, e);
            }
        }));
    }

    private static void ticking(List<Thread> threads, int pace, Runnable r) {
        thread(threads, () -> {
            while (!done) {
                r.run();
                try {
                    Thread.sleep(pace);
                } catch (InterruptedException e) {
                    return;
                }
            }
        });
    }

    /** A message that a consumer got is a call from its birth on. */
    private void got(String kind, List<MessageExt> messages) {
        for (MessageExt m : messages) {
            calls.get(kind).ok(m.getBornTimestamp());
            consumed.merge(kind + m.getQueueId(), m.getBornTimestamp(), Math::max);
        }
    }

    private void consumers(Kit k, String topic, List<Thread> threads) throws Exception {
        DefaultMQPushConsumer push = k.push(k.unique("push"));
        push.subscribe(topic, "*");
        push.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            got("push", messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        push.start();
        DefaultMQPushConsumer orderly = k.push(k.unique("orderly"));
        orderly.subscribe(topic, "*");
        orderly.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            got("orderly", messages);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        orderly.start();
        DefaultLitePullConsumer pull = k.lite(k.unique("pull"));
        pull.subscribe(topic, "*");
        pull.start();
        thread(threads, () -> {
            while (!done) {
                got("pull", pull.poll(100));
            }
        });
    }
}
