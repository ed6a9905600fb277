import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.concurrent.Callable;

/** Sends and prints as jepsen/cmd/traffic describes. */
final class Traffic {
  interface Sender {
    void send(byte[] body, String key) throws Exception;
  }

  static void report(String event, String topic, String message) {
    System.out.println(System.currentTimeMillis() + " " + event + " " + topic + " " + message);
  }

  /** Starts a client. On a busy machine a new JVM needs longer for its first request than the client waits. */
  static <T> T started(Callable<T> start) throws Exception {
    for (int attempt = 1; ; attempt++) {
      try {
        return start.call();
      } catch (Exception e) {
        if (attempt == 10) {
          throw e;
        }
        System.err.println("the client did not start: " + e);
      }
    }
  }

  static void start(String topic, Sender sender) {
    new Thread(() -> {
      for (int n = 0; ; n++) {
        try {
          Thread.sleep(100);
          sender.send(("" + n).getBytes(UTF_8), "key" + n % 16);
          report("sent", topic, "" + n);
        } catch (Exception e) {
          System.err.println(java.time.LocalTime.now() + " " + topic + " " + e + ", " + e.getCause());
          report("failed", topic, "" + n);
        }
      }
    }).start();
  }
}
