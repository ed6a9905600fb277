"""Runs the commands that jepsen/cmd/sdk/lite_driver.go describes."""

import os
import sys

from rocketmq import (ClientConfiguration, ConsumeResult, Credentials, LitePushConsumer, LiteSimpleConsumer, Message,
                      MessageListener, Producer)

CONFIGURATION = ClientConfiguration(os.environ["ENDPOINTS"], Credentials("", ""), request_timeout=10)
producers, consumers = {}, {}


def report(line):
    os.write(sys.stdout.fileno(), (line.replace("\n", " ") + "\n").encode())


class Listener(MessageListener):
    def __init__(self, consumer):
        self.consumer = consumer

    def consume(self, message):
        body = message.body.decode()
        report(f"got {self.consumer} {message.lite_topic} {body} {message.delivery_attempt} {len(message.properties)}")
        return ConsumeResult.FAILURE if body == "fail" else ConsumeResult.SUCCESS


def started(client):
    client.startup()
    return client


def send(topic, name, body):
    if topic not in producers:
        producers[topic] = started(Producer(CONFIGURATION, (topic,)))
    message = Message()
    message.topic, message.lite_topic, message.body = topic, name, body.encode()
    producers[topic].send(message)


def push(consumer, topic, group):
    consumers[consumer] = started(LitePushConsumer(CONFIGURATION, group, topic, Listener(consumer)))


def simple(consumer, topic, group):
    consumers[consumer] = started(LiteSimpleConsumer(topic, CONFIGURATION, group))


def receive(consumer):
    for message in consumers[consumer].receive(32, 15):
        Listener(consumer).consume(message)
        consumers[consumer].ack(message)


def subscribe(consumer, name):
    consumers[consumer].subscribe_lite(name)


def unsubscribe(consumer, name):
    consumers[consumer].unsubscribe_lite(name)


def main():
    commands = {command.__name__: command for command in (send, push, simple, receive, subscribe, unsubscribe)}
    for line in sys.stdin:
        command, *arguments = line.split()
        try:
            commands[command](*arguments)
            report("ok")
        except Exception as e:
            report(f"error {type(e).__name__} {e}")
    os._exit(0)  # the threads of open clients would keep the process alive


main()
