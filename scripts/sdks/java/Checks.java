import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.SendReceipt;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** What an application expects of a RocketMQ 5 cluster. The arguments name checks; without any, all are run. */
public final class Checks {
  interface Check {
    void run(Kit kit) throws Exception;
  }

  public static void main(String[] only) throws Exception {
    Map<String, Check> checks = new LinkedHashMap<>();
    checks.put("slow-listener", Checks::slowListener);
    checks.put("invisible", Checks::invisible);
    checks.put("simple-fifo", Checks::simpleFifo);
    checks.put("start", Checks::start);
    checks.put("content", Checks::content);
    checks.put("limits", Checks::limits);
    checks.put("groups", Checks::groups);
    checks.put("filters", Checks::filters);
    checks.put("delay", Checks::delay);
    checks.put("order", Checks::order);
    checks.put("transactions", Checks::transactions);
    checks.put("retries", k -> retries(k, ""));
    checks.put("fifo-retries", k -> retries(k, "--message-type fifo"));
    checks.put("batches", Checks::batches);
    checks.put("reset", Checks::reset);
    if (only.length > 0) {
      checks.keySet().retainAll(List.of(only));
    }
    ExecutorService pool = Executors.newFixedThreadPool(6);
    Map<String, Future<?>> results = new LinkedHashMap<>();
    checks.forEach((name, check) -> results.put(name, pool.submit(() -> {
      try (Kit kit = new Kit("java-" + name)) {
        check.run(kit);
      }
      return null;
    })));
    int status = results.isEmpty() ? 1 : 0;
    for (Map.Entry<String, Future<?>> result : results.entrySet()) {
      try {
        result.getValue().get();
        System.out.println("   ok      " + result.getKey());
      } catch (Exception e) {
        System.out.println("   FAILED  " + result.getKey());
        e.getCause().printStackTrace(System.out);
        status = 1;
      }
    }
    System.exit(status);
  }

  static List<String> numbers(int n) {
    return IntStream.range(0, n).mapToObj(i -> String.format("%03d", i)).collect(Collectors.toList());
  }

  static void start(Kit k) throws Exception {
    Kit.refused("TOPIC_NOT_FOUND", k::producer);
    Kit.refused("TOPIC_NOT_FOUND", () -> k.push(k.name, m -> ConsumeResult.SUCCESS));
    k.topic("--message-type normal");
    Kit.refused("", () -> k.simple("DEFAULT_CONSUMER", FilterExpression.SUB_ALL).receive(1, Kit.INVISIBLE));
    Producer withoutTopics = k.own(Kit.PROVIDER.newProducerBuilder()
        .setClientConfiguration(Kit.configuration().enableSsl(false).build()).build());
    Kit.refused("not match with topic", () -> withoutTopics.send(k.message("x").setMessageGroup("g").build()));
    SimpleConsumer consumer = k.simple();
    Kit.refused("ILLEGAL_INVISIBLE_TIME", () -> consumer.receive(1, Duration.ofSeconds(9)));
    Kit.refused("ILLEGAL_INVISIBLE_TIME", () -> consumer.receive(1, Duration.ofHours(13)));
    long begin = System.nanoTime();
    Kit.equal(List.of(), consumer.receive(100_000, Kit.INVISIBLE));
    Kit.check(System.nanoTime() - begin > 1_900_000_000L, "an empty receive ended before its polling time");
  }

  static void content(Kit k) throws Exception {
    SimpleConsumer consumer = k.topic("").simple();
    SendReceipt receipt = k.producer().send(
        k.message(" 中文 😱 ").setTag("标签").setKeys("one", "钥匙").addProperty("名", "值 x").build());
    MessageView m = Kit.receive(consumer, 1).get(0);
    Kit.equal(List.of(receipt.getMessageId(), k.name, " 中文 😱 ", "标签", List.of("one", "钥匙"), Map.of("名", "值 x"), 1),
        List.of(m.getMessageId(), m.getTopic(), Kit.body(m), m.getTag().get(), new ArrayList<>(m.getKeys()),
            m.getProperties(), m.getDeliveryAttempt()));
    consumer.ack(m);
  }

  static void limits(Kit k) throws Exception {
    Producer p = k.topic("").producer();
    String most = "x".repeat(16 << 10);
    String largest = "x".repeat(4 << 20);
    p.send(k.message(largest).setKeys(most).build());
    p.send(k.message("tag").setTag(most).build());
    MessageBuilder many = k.message("properties");
    numbers(128).forEach(name -> many.addProperty(name, "v"));
    p.send(many.build());
    Kit.refused("PROPERTIES_TOO_LARGE", () -> p.send(many.addProperty("more", "v").build()));
    Kit.refused("PROPERTIES_TOO_LARGE", () -> p.send(k.message("x").setKeys(most + "x").build()));
    Kit.refused("PROPERTIES_TOO_LARGE", () -> p.send(k.message("x").setTag(most).addProperty("a", "b").build()));
    Kit.refused("ILLEGAL_MESSAGE_KEY", () -> p.send(k.message("x").setKeys("\u0000").build()));
    Kit.refused("ILLEGAL_MESSAGE_TAG", () -> p.send(k.message("x").setTag("\u0000").build()));
    Kit.refused("PROPERTY_KEY", () -> p.send(k.message("x").addProperty("\u0000", "v").build()));
    Kit.refused("PROPERTY_KEY", () -> p.send(k.message("x").addProperty("UNIQ_KEY", "v").build()));
    Kit.refused("size", () -> p.send(k.message(largest + "x").build()));
    Kit.check(Kit.drain(k.simple(), 3).equals(List.of("properties", "tag", largest)), "other messages came");
  }

  /** Each group gets all messages, and the members of one group share them. */
  static void groups(Kit k) throws Exception {
    Queue<String> shared = new ConcurrentLinkedQueue<>();
    Queue<String> alone = new ConcurrentLinkedQueue<>();
    k.topic("");
    for (int i = 0; i < 3; i++) {
      k.push(k.name, m -> shared.add(Kit.body(m)) ? ConsumeResult.SUCCESS : null);
    }
    k.push(k.name + "-alone", m -> alone.add(Kit.body(m)) ? ConsumeResult.SUCCESS : null);
    Producer p = k.producer();
    CompletableFuture.allOf(numbers(100).stream().map(n -> p.sendAsync(k.message(n).build()))
        .toArray(CompletableFuture[]::new)).get();
    Kit.await("all messages", () -> shared.size() >= 100 && alone.size() >= 100);
    Kit.equal(numbers(100), shared.stream().sorted().collect(Collectors.toList()));
    Kit.equal(numbers(100), alone.stream().sorted().collect(Collectors.toList()));
    Kit.raftmq("group describe " + k.name + " | grep -c 'JAVA' | grep -qx 3");
  }

  static void filters(Kit k) throws Exception {
    Producer p = k.topic("").producer();
    int price = 0;
    for (String tag : List.of("Aa", "BB", "aa")) { // the first two have the same hash code
      p.send(k.message(tag).setTag(tag).addProperty("price", "" + (price += 10)).build());
    }
    Map<FilterExpression, List<String>> want = Map.of(
        new FilterExpression("Aa"), List.of("Aa"),
        new FilterExpression(" BB ||  aa"), List.of("BB", "aa"),
        new FilterExpression("other"), List.of(),
        new FilterExpression("price > 10 AND TAGS IN ('Aa', 'aa')", FilterExpressionType.SQL92), List.of("aa"),
        new FilterExpression("unknown = 1", FilterExpressionType.SQL92), List.of());
    int group = 0;
    for (Map.Entry<FilterExpression, List<String>> e : want.entrySet()) {
      Kit.equal(e.getValue(), Kit.drain(k.simple(k.name + group++, e.getKey()), e.getValue().size()));
    }
  }

  static void delay(Kit k) throws Exception {
    Producer p = k.topic("--message-type delay").producer();
    SimpleConsumer consumer = k.simple();
    long due = System.currentTimeMillis() + 8000;
    SendReceipt recalled = p.send(k.message("recalled").setDeliveryTimestamp(due).build());
    Kit.equal(recalled.getMessageId(), p.recallMessage(k.name, recalled.getRecallHandle()).getMessageId());
    p.send(k.message("past").setDeliveryTimestamp(due - 30_000).build());
    p.sendAsync(k.message("due").setDeliveryTimestamp(due).build()).get();
    Kit.refused("ILLEGAL_DELIVERY_TIME", () -> p.send(k.message("x").setDeliveryTimestamp(due + 86_500_000).build()));
    for (String want : List.of("past", "due")) {
      MessageView m = Kit.receive(consumer, 1).get(0);
      Kit.equal(want, Kit.body(m));
      Kit.check(System.currentTimeMillis() >= m.getDeliveryTimestamp().get(), "a message came early");
      consumer.ack(m);
    }
    Kit.drain(consumer, 0);
  }

  /** Messages of a message group arrive in order, with two consumers, and although some fail at first. */
  static void order(Kit k) throws Exception {
    Map<String, Queue<String>> got = new ConcurrentHashMap<>();
    Producer p = k.topic("--message-type fifo").producer();
    for (int i = 0; i < 2; i++) {
      k.push(k.name, m -> {
        if (Kit.body(m).endsWith("17") && m.getDeliveryAttempt() == 1) {
          return ConsumeResult.FAILURE;
        }
        got.computeIfAbsent(m.getMessageGroup().get(), g -> new ConcurrentLinkedQueue<>()).add(Kit.body(m));
        return ConsumeResult.SUCCESS;
      });
    }
    for (String n : numbers(50)) {
      for (String group : List.of("a", "b", "c")) {
        p.send(k.message(n).setMessageGroup(group).build());
      }
    }
    Kit.await("all messages", () -> got.values().stream().mapToInt(Queue::size).sum() >= 150);
    got.values().forEach(bodies -> Kit.equal(numbers(50), new ArrayList<>(bodies)));
  }

  static void transactions(Kit k) throws Exception {
    Set<String> asked = ConcurrentHashMap.newKeySet();
    Producer p = k.own(k.topic("--message-type transaction").producerBuilder().setTransactionChecker(m -> {
      asked.add(Kit.body(m));
      return Kit.body(m).endsWith("commit") ? TransactionResolution.COMMIT : TransactionResolution.ROLLBACK;
    }).build());
    for (String body : List.of("commit", "rollback", "checked commit", "checked rollback")) {
      Transaction transaction = p.beginTransaction();
      p.send(k.message(body).build(), transaction);
      if (body.equals("commit")) {
        transaction.commit();
      } else if (body.equals("rollback")) {
        transaction.rollback();
      }
    }
    Kit.await("the checks", () -> asked.containsAll(List.of("checked commit", "checked rollback")));
    Kit.equal(List.of("checked commit", "commit"), Kit.drain(k.simple(), 2));
  }

  /** A message that always fails is delivered as often as the group allows, and then becomes a dead letter. */
  static void retries(Kit k, String flags) throws Exception {
    Queue<Integer> attempts = new ConcurrentLinkedQueue<>();
    Producer p = k.topic(flags).producer();
    Kit.raftmq("group set " + k.name + " --retry-max-times 2" + (flags.isEmpty() ? "" : " --orderly"));
    k.push(k.name, m -> attempts.add(m.getDeliveryAttempt()) ? ConsumeResult.FAILURE : null);
    MessageBuilder message = flags.isEmpty() ? k.message("fails") : k.message("fails").setMessageGroup("g");
    SendReceipt receipt = p.send(message.build());
    Kit.run("sh", "-c", "for i in $(seq 120); do \"$RAFTMQ_BIN\" topic describe %DLQ%" + k.name
        + " && exit; sleep 1; done; exit 1");
    try (Kit dead = new Kit("%DLQ%" + k.name)) {
      MessageView m = Kit.receive(dead.simple(k.name + "-dead", FilterExpression.SUB_ALL), 1).get(0);
      Kit.equal(receipt.getMessageId(), m.getMessageId());
    }
    Kit.equal(List.of(1, 2, 3), new ArrayList<>(attempts));
  }

  static void batches(Kit k) throws Exception {
    Producer p = k.topic("").producer();
    for (String n : numbers(300)) {
      p.send(k.message(n).build());
    }
    SimpleConsumer consumer = k.simple();
    List<String> got = new ArrayList<>();
    while (got.size() < 300) {
      List<MessageView> batch = consumer.receiveAsync(50, Duration.ofMinutes(1)).get();
      Kit.check(!batch.isEmpty() && batch.size() <= 32, batch.size() + " messages came at once");
      CompletableFuture.allOf(batch.stream().map(consumer::ackAsync).toArray(CompletableFuture[]::new)).get();
      batch.forEach(m -> got.add(Kit.body(m)));
    }
    got.sort(null);
    Kit.equal(numbers(300), got);
  }

  /** Only what was not acknowledged in time comes again, and a change of the invisible time postpones that. */
  static void invisible(Kit k) throws Exception {
    Producer p = k.topic("").producer();
    for (String n : numbers(3)) {
      p.send(k.message(n).build());
    }
    SimpleConsumer consumer = k.simple();
    List<MessageView> first = Kit.receive(consumer, 3);
    consumer.ack(first.get(0));
    Kit.refused("INVALID_RECEIPT_HANDLE", () -> {
      consumer.changeInvisibleDuration(first.get(0), Kit.INVISIBLE);
      return null;
    });
    consumer.changeInvisibleDuration(first.get(1), Duration.ofMinutes(5));
    MessageView again = Kit.receive(consumer, 1).get(0);
    Kit.equal(List.of(first.get(2).getMessageId(), 2), List.of(again.getMessageId(), again.getDeliveryAttempt()));
    Kit.refused("INVALID_RECEIPT_HANDLE", () -> {
      consumer.ack(first.get(2));
      return null;
    });
    consumer.ack(again);
    consumer.ack(first.get(1));
    Kit.drain(consumer, 0);
  }

  /** A message that is not acknowledged holds back its own message group, and no other. */
  static void simpleFifo(Kit k) throws Exception {
    Producer p = k.topic("--message-type fifo").producer();
    SimpleConsumer consumer = k.simple();
    for (String n : numbers(2)) {
      p.send(k.message(n).setMessageGroup("a").build());
    }
    Kit.equal("000", Kit.body(Kit.receive(consumer, 1).get(0)));
    p.send(k.message("same queue").setMessageGroup("e").build());
    List<String> got = new ArrayList<>();
    while (got.size() < 3) {
      MessageView m = Kit.receive(consumer, 1).get(0);
      got.add(Kit.body(m) + "/" + m.getDeliveryAttempt());
      consumer.ack(m);
    }
    Kit.equal(List.of("same queue/1", "000/2", "001/1"), got);
  }

  /** The node keeps a message invisible while a listener works on it for longer than one lease. */
  static void slowListener(Kit k) throws Exception {
    Queue<String> events = new ConcurrentLinkedQueue<>();
    k.topic("").push(k.name, m -> {
      events.add("begin");
      for (long end = System.nanoTime() + 45_000_000_000L; System.nanoTime() < end; ) {
        LockSupport.parkNanos(100_000_000);
      }
      events.add("end");
      return ConsumeResult.SUCCESS;
    });
    k.producer().send(k.message("slow").build());
    Kit.await("the listener", () -> events.contains("end"));
    Kit.equal(List.of("begin", "end"), new ArrayList<>(events));
  }

  static void reset(Kit k) throws Exception {
    Producer p = k.topic("").producer();
    SimpleConsumer consumer = k.simple();
    for (String n : numbers(10)) {
      p.send(k.message(n).build());
    }
    Kit.equal(numbers(10), Kit.drain(consumer, 10));
    Kit.raftmq("group reset " + k.name + " --topic " + k.name + " --to first");
    Kit.equal(numbers(10), Kit.drain(consumer, 10));
    p.send(k.message("skipped").build());
    Kit.raftmq("group reset " + k.name + " --topic " + k.name + " --to last");
    Kit.drain(consumer, 0);
  }
}
