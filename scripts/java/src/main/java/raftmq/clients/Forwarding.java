package raftmq.clients;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.atomic.LongAdder;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/**
 * What forwarding costs. Threads send 1 KiB synchronously, by turns directly and by way of a standby name or a
 * gateway. The turns are short, so that other work on the machine slows both down alike.
 *
 * <pre>Forwarding NAME-SERVERS TOPIC OTHER-NAME-SERVERS OTHER-TOPIC THREADS TURNS PID-FILE...</pre>
 */
public final class Forwarding {
    private static final int TURN_MILLIS = 1000, WARM_UP_TURNS = 15;

    private final LongAdder sent = new LongAdder(), failed = new LongAdder();
    private final List<ProcessHandle> nodes = new ArrayList<>();
    private volatile Way way;

    /** A producer with the topic to which it sends. */
    private static final class Way {
        final DefaultMQProducer producer;
        final String topic;

        Way(String name, String nameServers, String topic) throws Exception {
            this.producer = new Kit(name, nameServers, new Phase(false, 1)).producer();
            this.topic = topic;
        }

        int queues() throws Exception {
            return producer.fetchPublishMessageQueues(topic).size();
        }
    }

    /** Sums of one topic's turns. */
    private static final class Totals {
        double seconds, messages, clientMicros, nodeMicros;

        void print(String name, int threads) {
            System.out.printf(Locale.ROOT, "  %-8s %7.0f messages/s, %.3f ms per send; CPU per message: client %.1f us, servers %.1f us%n", name,
                    messages / seconds, 1000 * seconds * threads / messages, clientMicros / messages, nodeMicros / messages);
        }

        double cpu() {
            return (clientMicros + nodeMicros) / messages;
        }
    }

    public static void main(String[] args) throws Exception {
        boolean good = false;
        try {
            good = new Forwarding().run(args);
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
        }
        // Clients leave threads behind that are no daemons, so an exception alone would not end the process.
        Runtime.getRuntime().halt(good ? 0 : 1);
    }

    private boolean run(String[] args) throws Exception {
        for (int i = 6; i < args.length; i++) {
            nodes.add(ProcessHandle.of(Long.parseLong(Files.readAllLines(Path.of(args[i])).get(0))).orElseThrow());
        }
        Way direct = new Way("direct", args[0], args[1]), other = new Way("forwarding", args[2], args[3]);
        Kit.check(Kit.GATEWAY || other.queues() == 2 * direct.queues(), "%s has no standby name", other.topic);
        way = direct;
        int threads = Integer.parseInt(args[4]);
        for (int i = 0; i < threads; i++) {
            new Thread(this::send).start();
        }
        for (int i = 0; i < WARM_UP_TURNS; i++) {
            turn(direct, new Totals());
            turn(other, new Totals());
        }
        Totals plain = new Totals(), forwarded = new Totals();
        double[] ratios = new double[Integer.parseInt(args[5])];
        for (int i = 0; i < ratios.length; i++) {
            double without = turn(direct, plain);
            ratios[i] = turn(other, forwarded) / without;
        }
        Arrays.sort(ratios);
        plain.print("plain", threads);
        forwarded.print(Kit.GATEWAY ? "gateway" : "standby", threads);
        System.out.printf(Locale.ROOT, "  ratio of throughput %.2f (of pairs: median %.2f, quartiles %.2f and %.2f), "
                + "of messages per CPU second %.2f; %d sends failed%n",
                forwarded.messages / forwarded.seconds / (plain.messages / plain.seconds), ratios[ratios.length / 2],
                ratios[ratios.length / 4], ratios[ratios.length * 3 / 4], plain.cpu() / forwarded.cpu(), failed.sum());
        return failed.sum() == 0;
    }

    private void send() {
        byte[] body = new byte[1024];
        new Random(1).nextBytes(body);
        while (true) {
            try {
                Way now = way;
                (now.producer.send(new Message(now.topic, body)).getSendStatus() == SendStatus.SEND_OK ? sent : failed).increment();
            } catch (Exception e) {
                failed.increment();
            }
        }
    }

    /** Returns the messages per second of one turn. */
    private double turn(Way to, Totals totals) throws InterruptedException {
        way = to;
        Thread.sleep(TURN_MILLIS / 20);
        List<ProcessHandle> self = List.of(ProcessHandle.current());
        long client = cpuMicros(self), servers = cpuMicros(nodes), before = sent.sum(), begin = System.nanoTime();
        Thread.sleep(TURN_MILLIS);
        double seconds = (System.nanoTime() - begin) / 1e9, messages = sent.sum() - before;
        totals.seconds += seconds;
        totals.messages += messages;
        totals.clientMicros += cpuMicros(self) - client;
        totals.nodeMicros += cpuMicros(nodes) - servers;
        return messages / seconds;
    }

    private static long cpuMicros(List<ProcessHandle> processes) {
        return processes.stream().mapToLong(p -> p.info().totalCpuDuration().orElse(Duration.ZERO).toNanos() / 1000).sum();
    }
}
