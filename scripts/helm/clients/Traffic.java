import static java.nio.charset.StandardCharsets.UTF_8;

/** Sends and prints as jepsen/cmd/traffic describes. */
final class Traffic {
  interface Sender {
    void send(byte[] body, String key) throws Exception;
  }

  static void report(String event, String topic, String message) {
    System.out.println(System.currentTimeMillis() + " " + event + " " + topic + " " + message);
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
