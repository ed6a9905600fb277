// The official SDK for Node.js against RaftMQ: see ../../test-sdks.
// usage: checks.js [CHECK...] | checks.js failover TOPIC CLIENTS
const assert = require('node:assert');
const { execFileSync } = require('node:child_process');
const { setTimeout: sleep } = require('node:timers/promises');
const {
  ConsumeResult, LitePushConsumerBuilder, Producer, PushConsumer, SimpleConsumer,
} = require('rocketmq-client-nodejs');

const { ENDPOINTS, ACCESS_KEY, SECRET_KEY, RAFTMQ_BIN } = process.env;
const options = {
  endpoints: ENDPOINTS.split(';')[0], // this SDK takes one address
  namespace: '',
  sessionCredentials: ACCESS_KEY && { accessKey: ACCESS_KEY, accessSecret: SECRET_KEY },
};
const [COMMIT, ROLLBACK] = [1, 2]; // TransactionResolution, which the package does not export

async function started(client) {
  await client.startup();
  return client;
}

function producerOf(topic, ...flags) {
  execFileSync(RAFTMQ_BIN, ['topic', 'create', topic, ...flags]);
  const checker = { check: async (m) => (m.body.toString().endsWith('commit') ? COMMIT : ROLLBACK) };
  return started(new Producer({ ...options, topic, checker }));
}

function push(topic, consumerGroup, consume) {
  const messageListener = { consume: async (m) => (consume(m) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE) };
  const subscriptions = new Map([[topic, '*']]);
  return started(new PushConsumer({ ...options, consumerGroup, subscriptions, messageListener }));
}

// drain receives and acknowledges messages, and checks that no more follow.
async function drain(topic, count, expression = '*') {
  const subscriptions = new Map([[topic, expression]]);
  const consumer = await started(
    new SimpleConsumer({ ...options, consumerGroup: topic, subscriptions, awaitDuration: 2000 }));
  const got = [];
  for (const end = Date.now() + 90_000; got.length < count;) {
    assert(Date.now() < end, `only ${got.length} messages came`);
    for (const message of await consumer.receive(32, 15_000)) {
      await consumer.ack(message);
      got.push(message);
    }
  }
  assert.equal(got.length + (await consumer.receive(32, 15_000)).length, count);
  await consumer.shutdown();
  return got.sort((a, b) => a.body.compare(b.body));
}

async function waitFor(condition) {
  for (const end = Date.now() + 90_000; !condition(); await sleep(50)) {
    assert(Date.now() < end, 'the messages did not come');
  }
}

const checks = {
  async priority(topic) {
    const producer = await producerOf(topic, '--message-type', 'priority');
    for (const priority of [1, 3, 2]) {
      await producer.send({ topic, priority, body: Buffer.from(`${priority}`) });
    }
    const subscriptions = new Map([[topic, '*']]);
    const consumer = await started(new SimpleConsumer({ ...options, consumerGroup: topic, subscriptions }));
    assert.deepEqual((await consumer.receive(32, 15_000)).map((m) => m.priority), [3, 2, 1]);
  },

  async unbound(topic) {
    await producerOf(topic);
    const builder = new LitePushConsumerBuilder().setClientConfiguration(options).bindTopic(topic)
      .setConsumerGroup(topic).setMessageListener({ consume: async () => ConsumeResult.SUCCESS });
    const hangs = sleep(30_000).then(() => assert.fail('the consumer neither starts nor fails'));
    await assert.rejects(Promise.race([builder.build(), hangs]), /has no lite-parent/);
  },

  async content(topic) {
    const producer = await producerOf(topic);
    const sent = { body: Buffer.from('中文 😱'), tag: 'wanted', keys: ['key'], properties: new Map([['名', '值']]) };
    const { messageId } = await producer.send({ topic, ...sent });
    await producer.send({ topic, body: Buffer.from('filtered'), tag: 'other' });
    const [got] = await drain(topic, 1, 'wanted');
    assert.deepEqual([got.messageId, Buffer.from(got.body), got.tag, got.keys, got.properties, !!got.corrupted],
      [messageId, ...Object.values(sent), false]);
  },

  async delay(topic) {
    const producer = await producerOf(topic, '--message-type', 'delay');
    const { recallHandle } = await producer.send({ topic, body: Buffer.from('recalled'), delay: 4000 });
    await producer.recallMessage(topic, recallHandle);
    await producer.send({ topic, body: Buffer.from('due'), delay: 4000 });
    assert.equal((await drain(topic, 1))[0].body.toString(), 'due');
  },

  async transactions(topic) {
    const producer = await producerOf(topic, '--message-type', 'transaction');
    for (const body of ['checked rollback', 'checked commit', 'rollback', 'commit']) {
      const transaction = producer.beginTransaction();
      await producer.send({ topic, body: Buffer.from(body) }, transaction);
      await transaction[body]?.();
    }
    assert.deepEqual((await drain(topic, 2)).map((m) => m.body.toString()), ['checked commit', 'commit']);
  },

  async order(topic) {
    const producer = await producerOf(topic, '--message-type', 'fifo');
    const [got, want] = [[], [...Array(50).keys()]];
    await push(topic, topic, (m) => got.push(Number(m.body.toString())));
    for (const n of want) {
      await producer.send({ topic, body: Buffer.from(`${n}`), messageGroup: 'group' });
    }
    await waitFor(() => got.length >= want.length);
    assert.deepEqual(got, want);
  },

  async retries(topic) {
    const producer = await producerOf(topic);
    const attempts = [];
    await push(topic, topic, (m) => attempts.push(m.deliveryAttempt) === 2);
    await producer.send({ topic, body: Buffer.from('fails once') });
    await waitFor(() => attempts.length >= 2);
    assert.deepEqual(attempts, [1, 2]);
  },
};

async function failover(topic, clients) {
  const report = (...words) => console.log(Date.now(), ...words.map(String)) || true;
  await Promise.all([...Array(Number(clients)).keys()].map(async (client) => {
    await push(topic, `${topic}${client}`, (m) => report('received', client, m.body));
    const producer = await started(new Producer({ ...options, topic }));
    for (let n = 0; ; n++) {
      await sleep(100);
      const body = `${client}-${n}`;
      await producer.send({ topic, body: Buffer.from(body) })
        .then(() => report('sent', client, body), (e) => console.error(e.message) || report('failed', client, body));
    }
  }));
}

async function main(args) {
  if (args[0] === 'failover') {
    return failover(...args.slice(1));
  }
  let status = 0;
  for (const name of args.length > 0 ? args : Object.keys(checks)) {
    try {
      await checks[name](`node-${name}`);
      console.log('   ok     ', name);
    } catch (e) {
      console.log('   FAILED ', name, e);
      status = 1;
    }
  }
  process.exit(status);
}

main(process.argv.slice(2));
