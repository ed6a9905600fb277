// Runs the commands that jepsen/cmd/sdk/lite_driver.go describes.
const { createInterface } = require('node:readline');
const {
  ConsumeResult, ConsumeResultSuspend, LitePushConsumerBuilder, OffsetOption, Producer,
} = require('rocketmq-client-nodejs');

const options = { endpoints: process.env.ENDPOINTS.split(';')[0], namespace: '', requestTimeout: 10_000 };
const producers = {};
const consumers = {};
const suspended = new Set();

function consume(id, m) {
  const body = m.body.toString();
  console.log(`got ${id} ${m.liteTopic} ${body} ${m.deliveryAttempt} ${m.properties.size}`);
  if (body === 'suspend' && !suspended.has(id)) {
    suspended.add(id);
    return ConsumeResultSuspend.of(300);
  }
  return body === 'fail' ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS;
}

function startOf(word) {
  const policy = { min: OffsetOption.MIN_OFFSET, max: OffsetOption.MAX_OFFSET }[word];
  const n = Number(word);
  return policy ?? (n < 0 ? OffsetOption.ofTailN(-n) : OffsetOption.ofOffset(n));
}

const commands = {
  async send(topic, liteTopic, body) {
    if (!producers[topic]) {
      producers[topic] = new Producer({ ...options, topic });
      await producers[topic].startup();
    }
    await producers[topic].send({ topic, liteTopic, body: Buffer.from(body) });
  },
  async push(id, topic, group) {
    consumers[id] = await new LitePushConsumerBuilder().setClientConfiguration(options).bindTopic(topic)
      .setConsumerGroup(group).setMessageListener({ consume: async (m) => consume(id, m) }).build();
  },
  subscribe: (id, name, start) => consumers[id].subscribeLite(name, start && startOf(start)),
  unsubscribe: (id, name) => consumers[id].unsubscribeLite(name),
};

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(' ');
    try {
      await commands[command](...words);
      console.log('ok');
    } catch (e) {
      console.log(`error ${e.code} ${e}`.replaceAll('\n', ' '));
    }
  }
  process.exit(0);
}

main();
