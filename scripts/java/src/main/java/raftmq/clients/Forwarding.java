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
 * What forwarding costs. Threads of one producer send 1 KiB synchronously, by turns to a topic without and to one with a standby
 * name. The turns are short, so that other work on the machine slows both down alike.
 *
 * <pre>Forwarding NAME-SERVERS PLAIN-TOPIC STANDBY-TOPIC THREADS TURNS PID-FILE...</pre>
 */
public final class Forwarding {
    private static final int TURN_MILLIS = 1000, WARM_UP_TURNS = 15;

    private final LongAdder sent = new LongAdder(), failed = new LongAdder();
    private final List<ProcessHandle> nodes = new ArrayList<>();
    private volatile String topic;

    /** Sums of one topic's turns. */
    private static final class Totals {
        double seconds, messages, clientMicros, nodeMicros;

        void print(String name) {
            System.out.printf(Locale.ROOT, "  %-8s %7.0f messages/s; CPU per message: client %.1f us, nodes %.1f us%n", name,
                    messages / seconds, clientMicros / messages, nodeMicros / messages);
        }

        double cpu() {
            return (clientMicros + nodeMicros) / messages;
        }
    }

    public static void main(String[] args) throws Exception {
        Runtime.getRuntime().halt(new Forwarding().run(args) ? 0 : 1);
    }

    private boolean run(String[] args) throws Exception {
        for (int i = 5; i < args.length; i++) {
            nodes.add(ProcessHandle.of(Long.parseLong(Files.readAllLines(Path.of(args[i])).get(0))).orElseThrow());
        }
        DefaultMQProducer p = new Kit("forwarding", args[0], new Phase(false, 1)).producer();
        Kit.check(p.fetchPublishMessageQueues(args[2]).size() == 2 * p.fetchPublishMessageQueues(args[1]).size(),
                "%s has no standby name", args[2]);
        topic = args[1];
        for (int i = 0; i < Integer.parseInt(args[3]); i++) {
            new Thread(() -> send(p)).start();
        }
        for (int i = 0; i < WARM_UP_TURNS; i++) {
            turn(args[1], new Totals());
            turn(args[2], new Totals());
        }
        Totals plain = new Totals(), standby = new Totals();
        double[] ratios = new double[Integer.parseInt(args[4])];
        for (int i = 0; i < ratios.length; i++) {
            double without = turn(args[1], plain);
            ratios[i] = turn(args[2], standby) / without;
        }
        Arrays.sort(ratios);
        plain.print("plain");
        standby.print("standby");
        System.out.printf(Locale.ROOT, "  ratio of throughput %.2f (of pairs: median %.2f, quartiles %.2f and %.2f), "
                + "of messages per CPU second %.2f; %d sends failed%n",
                standby.messages / standby.seconds / (plain.messages / plain.seconds), ratios[ratios.length / 2],
                ratios[ratios.length / 4], ratios[ratios.length * 3 / 4], plain.cpu() / standby.cpu(), failed.sum());
        return failed.sum() == 0;
    }

    private void send(DefaultMQProducer p) {
        byte[] body = new byte[1024];
        new Random(1).nextBytes(body);
        while (true) {
            try {
                (p.send(new Message(topic, body)).getSendStatus() == SendStatus.SEND_OK ? sent : failed).increment();
            } catch (Exception e) {
                failed.increment();
            }
        }
    }

    /** Returns the messages per second of one turn. */
    private double turn(String to, Totals totals) throws InterruptedException {
        topic = to;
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
