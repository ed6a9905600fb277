import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/**
 * Sends synchronously with the stock producer. Each line of the input is one turn: name server, threads, bytes of a
 * message, milliseconds of warm-up and of measuring. It prints the messages per second that were answered SEND_OK.
 */
public class Send {
  public static void main(String[] args) throws Exception {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = in.readLine()) != null; ) {
      String[] f = line.split(" ");
      System.out.println(turn(f[0], Integer.parseInt(f[1]), Integer.parseInt(f[2]), Long.parseLong(f[3]), Long.parseLong(f[4])));
    }
    Runtime.getRuntime().halt(0);
  }

  static long turn(String nameServer, int threads, int size, long warmMillis, long millis) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("raftmq-bench");
    producer.setNamesrvAddr(nameServer);
    producer.start();
    byte[] body = new byte[size];
    new Random(1).nextBytes(body);
    LongAdder stored = new LongAdder(), failed = new LongAdder();
    AtomicBoolean over = new AtomicBoolean();
    List<Thread> senders = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      senders.add(new Thread(() -> {
        while (!over.get()) {
          try {
            (producer.send(new Message("raftmq-bench", body)).getSendStatus() == SendStatus.SEND_OK ? stored : failed).increment();
          } catch (Exception e) {
            failed.increment();
          }
        }
      }));
    }
    senders.forEach(Thread::start);
    Thread.sleep(warmMillis);
    long before = stored.sum(), failedBefore = failed.sum(), began = System.nanoTime();
    Thread.sleep(millis);
    long rate = (stored.sum() - before) * 1_000_000_000L / (System.nanoTime() - began);
    if (failed.sum() > failedBefore) {
      System.err.println((failed.sum() - failedBefore) + " sends to " + nameServer + " failed and are not counted");
    }
    over.set(true);
    for (Thread sender : senders) {
      sender.join();
    }
    producer.shutdown();
    return rate;
  }
}
