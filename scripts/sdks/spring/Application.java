package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.annotation.RocketMQMessageListener;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.apache.rocketmq.client.core.RocketMQListener;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.stereotype.Service;

/** Sends with the starter's template and receives with its listener. The topic "spring" must exist. */
@SpringBootApplication
public class Application {
  static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();

  @Service
  @RocketMQMessageListener(consumerGroup = "spring", topic = "spring", tag = "*", requestTimeout = 10)
  public static class Listener implements RocketMQListener {
    @Override
    public ConsumeResult consume(MessageView message) {
      RECEIVED.add(UTF_8.decode(message.getBody()).toString());
      return ConsumeResult.SUCCESS;
    }
  }

  public static void main(String[] args) throws Exception {
    RocketMQClientTemplate template =
        SpringApplication.run(Application.class, args).getBean(RocketMQClientTemplate.class);
    template.syncSendNormalMessage("spring:tagged", "normal");
    template.syncSendFifoMessage("spring", "fifo", "group");
    template.syncSendDelayMessage("spring", "delayed", Duration.ofSeconds(2));
    Set<String> want = Set.of("normal", "fifo", "delayed");
    for (int i = 0; i < 600 && !RECEIVED.equals(want); i++) {
      Thread.sleep(100);
    }
    System.out.println("   received " + RECEIVED);
    System.exit(RECEIVED.equals(want) ? 0 : 1);
  }
}
