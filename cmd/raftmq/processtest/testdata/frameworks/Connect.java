package shop;

import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** Makes the calls of a new worker's BrokerBasedLog in apache/rocketmq-connect at commit 85da68c9. */
final class Connect {
    private static final String TOPIC = "connector-config-topic";
    private static final String GROUP = "worker-" + ProcessHandle.current().pid();

    static Driver.Sender start() throws Exception {
        var admin = new DefaultMQAdminExt(Driver.credentials(), 60_000);
        admin.setNamesrvAddr(Driver.GATEWAY);
        admin.start();
        create(admin);
        var producer = new DefaultMQProducer(GROUP, Driver.credentials());
        producer.setNamesrvAddr(Driver.GATEWAY);
        producer.start();
        var reader = new DefaultLitePullConsumer(GROUP, Driver.credentials());
        reader.setNamesrvAddr(Driver.GATEWAY);
        reader.setAutoCommit(false);
        reader.start();
        var queues = admin.examineTopicStats(TOPIC).getOffsetTable().keySet();
        Driver.require(queues.size() == 2, "the new topic has the queues " + queues);
        reader.assign(queues);
        var progress = admin.examineConsumeStats(GROUP, TOPIC).getOffsetTable();
        for (MessageQueue queue : queues) {
            reader.seek(queue, progress.get(queue).getConsumerOffset());
        }
        new Thread(() -> read(reader)).start();
        return body -> producer.send(new Message(TOPIC, body.getBytes()), new SelectMessageQueueByHash(), body);
    }

    private static void create(DefaultMQAdminExt admin) throws Exception {
        var group = new SubscriptionGroupConfig();
        group.setGroupName(GROUP);
        for (var broker : admin.examineBrokerClusterInfo().getBrokerAddrTable().values()) {
            String address = broker.selectBrokerAddr();
            admin.getAllSubscriptionGroup(address, 60_000);
            admin.createAndUpdateSubscriptionGroupConfig(address, group);
            admin.createAndUpdateTopicConfig(address, new TopicConfig(TOPIC, 1, 1, 6));
        }
    }

    private static void read(DefaultLitePullConsumer reader) {
        while (true) {
            reader.poll().forEach(message -> Driver.listen("worker", new String(message.getBody())));
            reader.commitSync();
        }
    }
}
