// Sends with a default producer. Arguments: the address, the topic, the size, and whether records have keys.
// programs.go describes the lines that it reads and prints.
const { Console } = require('node:console');
const { randomBytes } = require('node:crypto');
const { createInterface } = require('node:readline');

globalThis.console = new Console(process.stderr); // keeps the library's log out of the events
const { Kafka } = require('kafkajs');

const [address, topic, size, keyed] = process.argv.slice(2);
const print = (line) => process.stdout.write(line + '\n');

async function main() {
  const producer = new Kafka({ brokers: [address] }).producer();
  await producer.connect();
  for await (const stamp of createInterface({ input: process.stdin })) {
    const value = randomBytes(Number(size));
    value.write(stamp);
    producer.send({ topic, messages: [{ key: keyed === 'true' ? stamp : null, value }] }).then(
      () => print(`acknowledged ${stamp}`),
      (error) => print(`failed ${stamp} ${String(error).replaceAll('\n', ' ')}`),
    );
  }
}

main();
