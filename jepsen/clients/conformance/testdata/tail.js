// Follows topics; see tail in import_readers_test.go. Arguments: a broker, topics.
const { Kafka, logLevel } = require('kafkajs')

const [addr, ...topics] = process.argv.slice(2)

async function tail() {
  const kafka = new Kafka({ brokers: [addr], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: `tail-${process.pid}` })
  consumer.on(consumer.events.CRASH, ({ payload }) => console.error(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, message }) => console.log(`${topic} ${message.offset} ${message.value ?? ''}`),
  })
}

tail()
