package shop;

import java.util.function.Consumer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.context.annotation.Bean;

/** Uses the Spring Cloud Stream binder. All its settings come from the manual. */
@SpringBootApplication
public class Stream {
    @Bean
    public Consumer<String> bill() {
        return body -> Driver.listen("billing", body);
    }

    static Driver.Sender start() {
        StreamBridge bridge = SpringApplication.run(Stream.class).getBean(StreamBridge.class);
        return body -> Driver.require(bridge.send("place-out-0", body), "the binding refused a message");
    }
}
