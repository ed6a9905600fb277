package raftmq.clients;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.RequestCallback;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Stock clients and mqadmin against nodes with access control: users and permissions made by mqadmin, then every kind of client
 * with the right, a wrong and no secret key.
 *
 * <pre>Access ADDRESSES</pre>
 *
 * mqadmin finds an administrator's keys in conf/tools.yml of ROCKETMQ_HOME. The cluster's name is PeerCluster.
 */
public final class Access {
    private static final String TOPIC = "Access", OTHER = "AccessOther", REPLIES = "PeerCluster_REPLY_TOPIC";
    private static final String TRACES = "RMQ_SYS_TRACE_TOPIC";
    private static final String APP = "java-app", SECRET = "secret-of-java-app";
    private final String nameServers;
    private int clients;

    private Access(String nameServers) {
        this.nameServers = nameServers;
    }

    public static void main(String[] args) {
        int status = 1;
        try {
            Access a = new Access(args[0]);
            a.manage();
            a.use();
            status = 0;
        } catch (Throwable e) {
            e.printStackTrace();
        }
        System.exit(status); // clients keep threads
    }

    private static RPCHook hook(String accessKey, String secretKey) {
        return new AclClientRPCHook(new SessionCredentials(accessKey, secretKey));
    }

    // ---- mqadmin ----

    private void manage() {
        for (String topic : new String[] {TOPIC, OTHER}) {
            mqadmin("success", "updateTopic -c PeerCluster -r 4 -w 4 -t " + topic);
        }
        boolean old = !exists("org.apache.rocketmq.tools.command.auth.CreateUserSubCommand");
        if (old) {
            mqadmin("create or update", "updateAclConfig -c PeerCluster -a " + APP + " -s " + SECRET + " -u SUB -t " + TOPIC + "=PUB|SUB," + REPLIES
                + "=PUB," + TRACES + "=SUB,%DLQ%acc_failing=SUB");
            mqadmin(APP, "getAclConfig -c PeerCluster");
            mqadmin("PeerCluster", "clusterAclConfigVersion -c PeerCluster");
            mqadmin("", "updateAclConfig -c PeerCluster -a short-lived -s " + SECRET);
            mqadmin("", "deleteAclConfig -c PeerCluster -a short-lived");
            return;
        }
        mqadmin("create user", "createUser -c PeerCluster -u " + APP + " -p " + SECRET);
        mqadmin("create acl", "createAcl -c PeerCluster -s User:" + APP + " -r Topic:" + TOPIC + " -a Pub,Sub -d Allow");
        mqadmin("create acl", "createAcl -c PeerCluster -s User:" + APP + " -r Topic:" + REPLIES + " -a Pub -d Allow");
        mqadmin("create acl", "createAcl -c PeerCluster -s User:" + APP + " -r Topic:" + TRACES + " -a Sub -d Allow");
        mqadmin("update acl", "updateAcl -c PeerCluster -s User:" + APP + " -r Group:* -a Sub -d Allow -i 127.0.0.0/8");
        mqadmin(APP, "listUser -c PeerCluster");
        mqadmin("Normal", "getUser -c PeerCluster -u " + APP);
        mqadmin("Topic:" + TOPIC, "listAcl -c PeerCluster");
        mqadmin("127.0.0.0/8", "getAcl -c PeerCluster -s User:" + APP);
        mqadmin("", "createUser -c PeerCluster -u short-lived -p " + SECRET);
        mqadmin("", "updateUser -c PeerCluster -u short-lived -s disable");
        mqadmin("", "deleteAcl -c PeerCluster -s User:short-lived");
        mqadmin("", "deleteUser -c PeerCluster -u short-lived");
    }

    private static boolean exists(String name) {
        try {
            Class.forName(name);
            return true;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    /** Runs a command, which must succeed and print something. */
    private void mqadmin(String expect, String command) {
        mqadmin(null, expect, command);
    }

    /** The same as a user; null is the administrator of tools.yml. */
    private void mqadmin(RPCHook user, String expect, String command) {
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        PrintStream out = System.out, err = System.err, both = new PrintStream(text, true, StandardCharsets.UTF_8);
        System.setOut(both);
        System.setErr(both);
        try {
            System.setProperty("rocketmq.namesrv.addr", nameServers);
            MQAdminStartup.main0(command.split(" "), user);
        } finally {
            System.setOut(out);
            System.setErr(err);
        }
        String said = text.toString(StandardCharsets.UTF_8);
        if (said.contains("Exception") || said.contains("failed") || said.contains("usage:") || !said.contains(expect)) {
            throw new AssertionError("mqadmin " + command + ": " + said);
        }
    }

    // ---- clients ----

    private void use() throws Exception {
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        RPCHook app = hook(APP, SECRET);
        DefaultMQProducer producer = config(new DefaultMQProducer("acc_pg", app));
        producer.start();
        DefaultMQPushConsumer consumer = push("acc_cg", app);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> answer(producer, seen, messages));
        consumer.start();

        producer.send(message("plain"));
        expect(seen, "plain");
        TransactionMQProducer transactions = config(new TransactionMQProducer("acc_tpg", app));
        transactions.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object arg) {
                return (LocalTransactionState) arg;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        transactions.start();
        transactions.sendMessageInTransaction(message("in a transaction"), LocalTransactionState.COMMIT_MESSAGE);
        expect(seen, "in a transaction");
        transactions.sendMessageInTransaction(message("checked back"), LocalTransactionState.UNKNOW);
        expect(seen, "checked back");
        producer.send(List.of(message("first of a batch"), message("last of a batch")));
        expect(seen, "last of a batch");
        producer.sendOneway(message("one-way"));
        expect(seen, "one-way");
        producer.request(message("request"), new RequestCallback() { // a request() that waits is broken, see Replies
            @Override
            public void onSuccess(Message m) {
                if (m != null) {
                    seen.add(new String(m.getBody(), StandardCharsets.UTF_8));
                }
            }

            @Override
            public void onException(Throwable e) {
                seen.add(e.toString());
            }
        }, 10_000);
        expect(seen, "reply");
        orderly(app);
        pulled(app, TOPIC, "plain");
        deadLetter(app);
        traced(app);
        // No permission on the cluster is needed for one's own topics and groups.
        mqadmin(app, "#Max Offset", "topicStatus -t " + TOPIC);
        mqadmin(app, TOPIC, "topicList");
        mqadmin(app, TOPIC, "consumerProgress -g acc_cg");
        mqadmin(app, TOPIC, "consumerConnection -g acc_cg");

        refused("a topic without permission", app, OTHER, "user " + APP + " may not");
        refused("a wrong secret key", hook(APP, "wrong-secret"), TOPIC, "there is no user " + APP + " with this secret key");
        refused("a user that does not exist", hook("nobody-1", SECRET), TOPIC, "there is no user nobody-1 with this secret key");
        refused("no keys", null, TOPIC, "the request is not signed");
        System.out.println("   plain, batch, one-way, transactions, request-reply, push, orderly, lite pull, retry,"
            + " dead letter, trace; four refusals each of a producer, a consumer and an admin client");
    }

    private DefaultMQPushConsumer push(String group, RPCHook hook) throws Exception {
        DefaultMQPushConsumer c = config(new DefaultMQPushConsumer(group, hook, new AllocateMessageQueueAveragely()));
        c.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        c.subscribe(TOPIC, "*");
        return c;
    }

    private void orderly(RPCHook hook) throws Exception {
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        DefaultMQPushConsumer c = push("acc_orderly", hook);
        c.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(m -> seen.add(Kit.text(m.getBody())));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        c.start();
        expect(seen, "plain");
    }

    /** A message that fails is retried once, and is then among the group's dead letters. */
    private void deadLetter(RPCHook hook) throws Exception {
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        DefaultMQPushConsumer c = push("acc_failing", hook);
        c.setMaxReconsumeTimes(1);
        c.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> seen.add(Kit.text(m.getBody()) + " " + m.getReconsumeTimes()));
            context.setDelayLevelWhenNextConsume(1);
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        c.start();
        expect(seen, "plain 1");
        pulled(hook, "%DLQ%acc_failing", "plain");
    }

    private void traced(RPCHook hook) throws Exception {
        DefaultMQProducer p = config(new DefaultMQProducer("acc_traced", hook, true, null));
        p.start();
        pulled(hook, TRACES, p.send(message("traced")).getMsgId());
    }

    /** A lite pull consumer finds a message that contains a text. */
    private void pulled(RPCHook hook, String topic, String text) throws Exception {
        DefaultLitePullConsumer c = config(new DefaultLitePullConsumer("acc_lite" + clients, hook));
        c.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        c.start();
        Kit.await("the queues of " + topic, Kit.LONG, () -> {
            try {
                c.assign(c.fetchMessageQueues(topic));
                return true;
            } catch (MQClientException e) {
                return false; // the first dead letter creates its topic
            }
        });
        Kit.await(text + " in " + topic, Kit.LONG,
            () -> c.poll(200).stream().anyMatch(m -> Kit.text(m.getBody()).contains(text)));
        c.shutdown();
    }

    private ConsumeConcurrentlyStatus answer(DefaultMQProducer producer, BlockingQueue<String> seen, List<MessageExt> messages) {
        for (MessageExt m : messages) {
            String text = new String(m.getBody(), StandardCharsets.UTF_8);
            if (text.equals("request")) {
                try {
                    producer.send(MessageUtil.createReplyMessage(m, "reply".getBytes(StandardCharsets.UTF_8)));
                } catch (Exception e) {
                    throw new IllegalStateException(e);
                }
            }
            seen.add(text);
        }
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    }

    private static void expect(BlockingQueue<String> seen, String text) throws InterruptedException {
        for (String got; (got = seen.poll(60, TimeUnit.SECONDS)) != null; ) {
            if (got.equals(text)) {
                return;
            }
        }
        throw new AssertionError("not consumed: " + text);
    }

    private static Message message(String text) {
        return new Message(TOPIC, text.getBytes(StandardCharsets.UTF_8));
    }

    private <C extends ClientConfig> C config(C c) {
        c.setNamesrvAddr(nameServers);
        c.setInstanceName("access" + ++clients);
        return c;
    }

    /** A producer, a consumer and an admin client are refused. */
    private void refused(String what, RPCHook hook, String topic, String why) throws Exception {
        DefaultMQProducer p = config(new DefaultMQProducer("acc_refused", hook));
        p.start();
        // Producers do not say why they got no route.
        fails(what + ", send", () -> p.send(new Message(topic, new byte[1])), why, "No route info of this topic");
        p.shutdown();
        DefaultLitePullConsumer c = config(new DefaultLitePullConsumer("acc_refused", hook));
        c.start();
        fails(what + ", consumer", () -> c.fetchMessageQueues(topic), why);
        c.shutdown();
        DefaultMQAdminExt admin = config(new DefaultMQAdminExt(hook));
        admin.start();
        fails(what + ", deleteTopic", () -> {
            admin.deleteTopicInBroker(Set.of(nameServers.split(";")), topic);
            return null;
        }, why);
        admin.shutdown();
    }

    /** A call fails, and one of its causes has one of the texts. */
    private static void fails(String what, Callable<?> call, String... texts) {
        try {
            call.call();
        } catch (Exception e) {
            for (Throwable t = e; t != null; t = t.getCause()) {
                if (List.of(texts).stream().anyMatch(String.valueOf(t.getMessage())::contains)) {
                    return;
                }
            }
            throw new AssertionError(what + ": " + e, e);
        }
        throw new AssertionError(what + ": not refused");
    }
}
