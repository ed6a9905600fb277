import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.ConsumeResultSuspend;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.consumer.LiteSimpleConsumer;
import org.apache.rocketmq.client.apis.consumer.OffsetOption;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

/** Runs the commands that jepsen/cmd/sdk/lite_driver.go describes. */
public final class Lite {
  private static final Map<String, Producer> PRODUCERS = new HashMap<>();
  private static final Map<String, LitePushConsumer> PUSH = new HashMap<>();
  private static final Map<String, LiteSimpleConsumer> SIMPLE = new HashMap<>();
  private static final Set<String> SEEN = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) {
    for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
      try {
        run(input.nextLine().split(" "));
        System.out.println("ok");
      } catch (Exception | AssertionError e) {
        System.out.println(("error " + e + " " + e.getCause()).replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  private static void run(String[] words) throws Exception {
    String id = words[1];
    switch (words[0]) {
      case "send":
        if (!PRODUCERS.containsKey(id)) {
          PRODUCERS.put(id, new Kit(id).producer());
        }
        PRODUCERS.get(id).send(new Kit(id).message(words[3]).setLiteTopic(words[2]).build());
        break;
      case "push":
        PUSH.put(id, Kit.PROVIDER.newLitePushConsumerBuilder().setClientConfiguration(Kit.configuration().build())
            .bindTopic(words[2]).setConsumerGroup(words[3]).setMessageListener(m -> consume(id, m)).build());
        break;
      case "simple":
        SIMPLE.put(id, Kit.PROVIDER.newLiteSimpleConsumerBuilder().setClientConfiguration(Kit.configuration().build())
            .bindTopic(words[2]).setConsumerGroup(words[3]).setAwaitDuration(Duration.ofSeconds(10)).build());
        break;
      case "receive":
        for (MessageView m : SIMPLE.get(id).receive(32, Kit.INVISIBLE)) {
          consume(id, m);
          SIMPLE.get(id).ack(m);
        }
        break;
      case "subscribe":
        if (SIMPLE.containsKey(id)) {
          SIMPLE.get(id).subscribeLite(words[2]);
        } else {
          PUSH.get(id).subscribeLite(words[2], words.length > 3 ? start(words[3]) : null);
        }
        break;
      case "unsubscribe":
        PUSH.get(id).unsubscribeLite(words[2]);
        break;
      case "evicted":
        Kit.await("the notice", () -> !PUSH.get(id).getLiteTopicSet().contains(words[2]));
        break;
      default:
        throw new IllegalArgumentException(words[0]);
    }
  }

  private static OffsetOption start(String word) {
    if (word.equals("min") || word.equals("max")) {
      return word.equals("min") ? OffsetOption.MIN_OFFSET : OffsetOption.MAX_OFFSET;
    }
    long n = Long.parseLong(word);
    return n < 0 ? OffsetOption.ofTailN(-n) : OffsetOption.ofOffset(n);
  }

  private static ConsumeResult consume(String id, MessageView m) {
    String body = Kit.body(m);
    System.out.println("got " + id + " " + m.getLiteTopic().orElse("-") + " " + body + " " + m.getDeliveryAttempt()
        + " " + m.getProperties().size());
    if (body.equals("suspend") && SEEN.add(id)) {
      return ConsumeResultSuspend.of(Duration.ofMillis(300));
    }
    return body.equals("fail") ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
  }
}
