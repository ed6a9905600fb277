package shop;

import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.sysflag.MessageSysFlag;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.header.EndTransactionRequestHeader;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** Makes the calls of InnerConsumerImpl and InnerProducerImpl in apache/rocketmq-flink at commit fce246b. */
final class Flink {
    static Driver.Sender start() throws Exception {
        startSource();
        DefaultMQProducer writer = startProducer("writer");
        DefaultMQProducer committer = startProducer("committer");
        return body -> {
            var half = new Message("orders", body.getBytes());
            half.putUserProperty(MessageConst.PROPERTY_CHECK_IMMUNITY_TIME_IN_SECONDS, "900");
            MessageAccessor.putProperty(half, MessageConst.PROPERTY_TRANSACTION_PREPARED, "true");
            MessageAccessor.putProperty(half, MessageConst.PROPERTY_PRODUCER_GROUP, "shop");
            SendResult sent = writer.send(half);
            commit(committer, sent);
            commit(committer, sent); // A restored job repeats the commits of its checkpoint.
        };
    }

    private static void startSource() throws Exception {
        var admin = new DefaultMQAdminExt(Driver.credentials());
        admin.setNamesrvAddr(Driver.GATEWAY);
        admin.start();
        var source = new DefaultLitePullConsumer("billing", Driver.credentials());
        source.setNamesrvAddr(Driver.GATEWAY);
        source.setAutoCommit(false);
        source.start();
        var queues = source.fetchMessageQueues("orders");
        source.assign(queues);
        for (MessageQueue queue : queues) {
            long first = admin.minOffset(queue);
            long committed = source.getOffsetStore().readOffset(queue, ReadOffsetType.READ_FROM_STORE);
            Driver.require(committed == -1 || committed == first, "a new consumer group is at " + committed);
            Driver.require(admin.searchOffset(queue, 1) == first, "a search by time misses the first offset");
            Driver.require(admin.maxOffset(queue) >= first, "a queue ends before its first offset");
            source.seek(queue, first);
        }
        new Thread(() -> read(source)).start();
    }

    private static void read(DefaultLitePullConsumer source) {
        while (true) {
            for (MessageExt message : source.poll()) {
                Driver.listen("billing", new String(message.getBody()));
                var queue = new MessageQueue("orders", message.getBrokerName(), message.getQueueId());
                source.getOffsetStore().updateOffset(queue, message.getQueueOffset() + 1, true);
            }
        }
    }

    private static DefaultMQProducer startProducer(String instance) throws Exception {
        var producer = new DefaultMQProducer("shop", Driver.credentials());
        producer.setNamesrvAddr(Driver.GATEWAY);
        producer.setInstanceName(instance);
        producer.start();
        return producer;
    }

    /** The committer has never sent a message. It commits as if it responded to a check. */
    private static void commit(DefaultMQProducer committer, SendResult sent) throws Exception {
        String broker = sent.getMessageQueue().getBrokerName();
        var header = new EndTransactionRequestHeader();
        header.setCommitOrRollback(MessageSysFlag.TRANSACTION_COMMIT_TYPE);
        header.setFromTransactionCheck(true);
        header.setProducerGroup("shop");
        header.setBname(broker);
        header.setMsgId(sent.getMsgId());
        header.setTransactionId(sent.getTransactionId());
        header.setTranStateTableOffset(sent.getQueueOffset());
        header.setCommitLogOffset(MessageDecoder.decodeMessageId(sent.getOffsetMsgId()).getOffset());
        var request = RemotingCommand.createRequestCommand(RequestCode.END_TRANSACTION, header);
        var client = committer.getDefaultMQProducerImpl().getMqClientFactory();
        String address = client.findBrokerAddressInPublish(broker);
        var response = client.getMQClientAPIImpl().getRemotingClient().invokeSync(address, request, 3000);
        if (response.getCode() != 0) {
            throw new IllegalStateException("the commit for " + broker + " at " + address + " got " + response);
        }
    }
}
