package shop;

import org.apache.camel.Processor;
import org.apache.camel.ProducerTemplate;
import org.apache.camel.builder.RouteBuilder;
import org.apache.camel.main.Main;

/** Runs the manual's routes. */
public class Camel extends RouteBuilder {
    @Override
    public void configure() {
        // The test inserts the manual's code here.
    }

    static Driver.Sender start() throws Exception {
        Processor bill = exchange -> Driver.listen("billing", exchange.getIn().getBody(String.class));
        Main camel = new Main();
        camel.bind("bill", bill);
        camel.configure().addRoutesBuilder(new Camel());
        camel.start();
        ProducerTemplate producer = camel.getCamelContext().createProducerTemplate();
        return body -> producer.sendBody("direct:place", body);
    }
}
