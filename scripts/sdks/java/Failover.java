import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.producer.Producer;

/** Prints what producers and push consumers see, for as long as it runs: see failover in ../../test-sdks. */
public final class Failover {
  public static void main(String[] args) throws Exception {
    Kit k = new Kit(args[0]);
    for (int i = 0; i < Integer.parseInt(args[1]); i++) {
      int client = i;
      k.push(k.name + i, m -> {
        System.out.println(System.currentTimeMillis() + " received " + client + " " + Kit.body(m));
        return ConsumeResult.SUCCESS;
      });
      Producer producer = k.producer();
      new Thread(() -> {
        for (int n = 0; ; n++) {
          String outcome = " sent ";
          try {
            Thread.sleep(100);
            producer.send(k.message(client + "-" + n).build());
          } catch (Exception e) {
            outcome = " failed ";
            System.err.println(e);
          }
          System.out.println(System.currentTimeMillis() + outcome + client + " " + client + "-" + n);
        }
      }).start();
    }
  }
}
