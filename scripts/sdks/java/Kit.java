import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BooleanSupplier;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.ProducerBuilder;

/** The clients of one check, which has a topic and a group of its own name. */
final class Kit implements AutoCloseable {
  static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  static final Duration INVISIBLE = Duration.ofSeconds(10);

  final String name;
  private final ConcurrentLinkedQueue<AutoCloseable> clients = new ConcurrentLinkedQueue<>();

  Kit(String name) {
    this.name = name;
  }

  /** The SDK's defaults, which include TLS. Only the time for a request is longer, for busy machines. */
  static ClientConfigurationBuilder configuration() {
    ClientConfigurationBuilder c = ClientConfiguration.newBuilder().setEndpoints(System.getenv("ENDPOINTS"))
        .setRequestTimeout(Duration.ofSeconds(Long.getLong("request.seconds", 10)));
    String user = System.getenv("ACCESS_KEY");
    return user == null ? c
        : c.setCredentialProvider(new StaticSessionCredentialsProvider(user, System.getenv("SECRET_KEY")));
  }

  static void run(String... command) throws Exception {
    Process p = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(p.getInputStream().readAllBytes(), UTF_8);
    check(p.waitFor() == 0, List.of(command) + ": " + output);
  }

  static void raftmq(String arguments) throws Exception {
    run("sh", "-c", "\"$RAFTMQ_BIN\" " + arguments);
  }

  Kit topic(String flags) throws Exception {
    raftmq("topic create " + name + " --queues 4 " + flags);
    return this;
  }

  ProducerBuilder producerBuilder() {
    return PROVIDER.newProducerBuilder().setClientConfiguration(configuration().build()).setTopics(name);
  }

  Producer producer() throws Exception {
    return own(producerBuilder().build());
  }

  SimpleConsumer simple(String group, FilterExpression filter) throws Exception {
    return own(PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(configuration().build())
        .setConsumerGroup(group).setAwaitDuration(Duration.ofSeconds(2))
        .setSubscriptionExpressions(Map.of(name, filter)).build());
  }

  SimpleConsumer simple() throws Exception {
    return simple(name, FilterExpression.SUB_ALL);
  }

  PushConsumer push(String group, MessageListener listener) throws Exception {
    return own(PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration().build())
        .setConsumerGroup(group).setConsumptionThreadCount(4)
        .setSubscriptionExpressions(Map.of(name, FilterExpression.SUB_ALL)).setMessageListener(listener).build());
  }

  <T extends AutoCloseable> T own(T client) {
    clients.add(client);
    return client;
  }

  MessageBuilder message(String body) {
    return PROVIDER.newMessageBuilder().setTopic(name).setBody(body.getBytes(UTF_8));
  }

  static String body(MessageView m) {
    return UTF_8.decode(m.getBody()).toString();
  }

  /** Receives at least n messages. */
  static List<MessageView> receive(SimpleConsumer consumer, int n) throws Exception {
    List<MessageView> got = new ArrayList<>();
    for (long end = System.currentTimeMillis() + 90_000; got.size() < n; ) {
      check(System.currentTimeMillis() < end, "only " + got.size() + " of " + n + " messages came");
      got.addAll(consumer.receive(n - got.size(), INVISIBLE));
    }
    return got;
  }

  /** Receives and acknowledges n messages, checks that no more follow, and returns the sorted bodies. */
  static List<String> drain(SimpleConsumer consumer, int n) throws Exception {
    List<String> bodies = new ArrayList<>();
    while (bodies.size() < n) {
      MessageView m = receive(consumer, 1).get(0);
      consumer.ack(m);
      bodies.add(body(m));
    }
    equal(List.of(), consumer.receive(32, INVISIBLE));
    bodies.sort(null);
    return bodies;
  }

  static void await(String what, BooleanSupplier ok) throws Exception {
    for (long end = System.currentTimeMillis() + 120_000; !ok.getAsBoolean(); Thread.sleep(20)) {
      check(System.currentTimeMillis() < end, "waited in vain for " + what);
    }
  }

  static void check(boolean ok, String problem) {
    if (!ok) {
      throw new AssertionError(problem);
    }
  }

  static void equal(Object want, Object got) {
    check(Objects.equals(want, got), "got " + got + ", want " + want);
  }

  /** Checks that an action fails with a text in one of its causes. */
  static void refused(String text, Callable<?> action) {
    try {
      action.call();
    } catch (Exception e) {
      for (Throwable cause = e; cause != null; cause = cause.getCause()) {
        if (cause.toString().contains(text)) {
          return;
        }
      }
      throw new AssertionError("refused, but not with " + text, e);
    }
    throw new AssertionError("not refused with " + text);
  }

  @Override
  public void close() {
    clients.parallelStream().forEach(client -> {
      try {
        client.close();
      } catch (Exception e) {
        throw new AssertionError("a client did not close", e);
      }
    });
  }
}
