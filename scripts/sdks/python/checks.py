"""The official SDK for Python against RaftMQ: see ../../test-sdks.

usage: checks.py [CHECK...] | checks.py failover TOPIC CLIENTS
"""

import os
import subprocess
import sys
import threading
import time
import traceback

from rocketmq import (ClientConfiguration, ConsumeResult, Credentials, FilterExpression, Message, MessageListener,
                      Producer, PushConsumer, SimpleConsumer, TransactionChecker, TransactionResolution)

CONFIGURATION = ClientConfiguration(
    os.environ["ENDPOINTS"], Credentials(os.environ.get("ACCESS_KEY", ""), os.environ.get("SECRET_KEY", "")))


class Listener(MessageListener):
    def __init__(self, consume):
        self.function = consume

    def consume(self, message):
        return ConsumeResult.SUCCESS if self.function(message) else ConsumeResult.FAILURE


class Checker(TransactionChecker):
    def check(self, message):
        return TransactionResolution.COMMIT if message.body.endswith(b"commit") else TransactionResolution.ROLLBACK


def started(client):
    client.startup()
    return client


def producer_of(topic, *flags):
    subprocess.run([os.environ["RAFTMQ_BIN"], "topic", "create", topic, *flags], check=True, stdout=subprocess.DEVNULL)
    return started(Producer(CONFIGURATION, (topic,), checker=Checker()))


def message_of(topic, body, **fields):
    message = Message()
    message.topic, message.body = topic, body.encode()
    for name, value in fields.items():
        setattr(message, name, value)
    return message


def push(topic, group, consume):
    return started(PushConsumer(CONFIGURATION, group, Listener(consume), {topic: FilterExpression()}))


def drain(topic, count, expression="*"):
    """Receives and acknowledges messages, and checks that no more follow."""
    consumer = started(SimpleConsumer(CONFIGURATION, topic, {topic: FilterExpression(expression)}, await_duration=2))
    got, end = [], time.time() + 90
    while len(got) < count:
        assert time.time() < end, f"only {len(got)} messages came"
        for message in consumer.receive(32, 15) or []:
            consumer.ack(message)
            got.append(message)
    assert len(got) == count and not consumer.receive(32, 15), "too many messages came"
    consumer.shutdown()
    return sorted(got, key=lambda m: m.body)


def wait_for(condition):
    end = time.time() + 90
    while not condition():
        assert time.time() < end, "the messages did not come"
        time.sleep(0.05)


def content(topic):
    producer = producer_of(topic)
    message = message_of(topic, "中文 😱", tag="wanted", keys="key")
    message.add_property("名", "值")
    receipt = producer.send(message)
    producer.send_async(message_of(topic, "filtered", tag="other")).result()
    got, = drain(topic, 1, "wanted")
    assert (got.message_id, got.body.decode(), got.tag, set(got.keys), dict(got.properties), got.corrupted) == (
        receipt.message_id, "中文 😱", "wanted", {"key"}, {"名": "值"}, False), got


def delay(topic):
    producer, due = producer_of(topic, "--message-type", "delay"), int(time.time()) + 4
    producer.recall_message(topic, producer.send(message_of(topic, "recalled", delivery_timestamp=due)).recall_handle)
    producer.send(message_of(topic, "due", delivery_timestamp=due))
    assert drain(topic, 1)[0].body == b"due"


def transactions(topic):
    producer = producer_of(topic, "--message-type", "transaction")
    for body in ("checked rollback", "checked commit", "rollback", "commit"):
        transaction = producer.begin_transaction()
        producer.send(message_of(topic, body), transaction)
        if not body.startswith("checked"):
            getattr(transaction, body)()
    assert [m.body for m in drain(topic, 2)] == [b"checked commit", b"commit"]


def order(topic):
    producer, got = producer_of(topic, "--message-type", "fifo"), []
    push(topic, topic, lambda m: got.append(int(m.body)) is None)
    for n in range(50):
        producer.send(message_of(topic, str(n), message_group="group"))
    wait_for(lambda: len(got) >= 50)
    assert got == list(range(50)), got


def retries(topic):
    producer, attempts = producer_of(topic), []
    push(topic, topic, lambda m: attempts.append(m.delivery_attempt) or m.delivery_attempt == 2)
    producer.send(message_of(topic, "fails once"))
    wait_for(lambda: len(attempts) >= 2)
    assert attempts == [1, 2], attempts


def failover(topic, clients):
    def report(event, client, body):
        sys.stdout.write(f"{int(time.time() * 1000)} {event} {client} {body}\n")
        sys.stdout.flush()
        return True

    def send(client, producer):
        for n in range(sys.maxsize):
            time.sleep(0.1)
            try:
                producer.send(message_of(topic, f"{client}-{n}"))
                report("sent", client, f"{client}-{n}")
            except Exception as e:
                print(e, file=sys.stderr)
                report("failed", client, f"{client}-{n}")

    for i in range(int(clients)):
        push(topic, f"{topic}{i}", lambda m, client=i: report("received", client, m.body.decode()))
        threading.Thread(target=send, args=(i, started(Producer(CONFIGURATION, (topic,))))).start()
    threading.Event().wait()


def main(arguments):
    if arguments[:1] == ["failover"]:
        failover(*arguments[1:])
    status = 0
    for check in (content, delay, transactions, order, retries):
        if not arguments or check.__name__ in arguments:
            try:
                check("python-" + check.__name__)
                print("   ok     ", check.__name__, flush=True)
            except Exception:
                print("   FAILED ", check.__name__, traceback.format_exc(), flush=True)
                status = 1
    os._exit(status)  # the threads of open clients would keep the process alive


main(sys.argv[1:])
