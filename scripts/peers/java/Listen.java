import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;

/**
 * Runs push consumers of the gRPC SDK with its default settings, and writes the bodies of their messages to the output.
 * The input line "ENDPOINT TOPIC" starts a consumer, and the next line closes that consumer.
 */
final class Listen {
  private static final FileChannel OUTPUT = new FileOutputStream(FileDescriptor.out).getChannel();

  public static void main(String[] args) {
    System.setOut(System.err); // Libraries print too.
    try {
      BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        String[] words = line.split(" ");
        PushConsumer consumer = ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(ClientConfiguration.newBuilder().setEndpoints(words[0]).build())
            .setConsumerGroup(words[1])
            .setSubscriptionExpressions(Map.of(words[1], FilterExpression.SUB_ALL))
            .setMessageListener(Listen::write)
            .build();
        in.readLine();
        new Thread(() -> close(consumer)).start(); // Closing waits for the end of a long poll.
      }
    } catch (Exception e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    Runtime.getRuntime().halt(0);
  }

  private static ConsumeResult write(MessageView message) {
    try {
      OUTPUT.write(message.getBody());
      return ConsumeResult.SUCCESS;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void close(PushConsumer consumer) {
    try {
      consumer.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
