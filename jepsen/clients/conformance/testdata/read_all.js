// Reads partitions from every offset; see historyReaders in histories_clients_test.go.
const { Kafka, logLevel } = require('kafkajs')

const [addr, ...args] = process.argv.slice(2)
const partitions = args.map(arg => {
  const [topic, partition, end] = arg.split(':')
  return { topic, partition: Number(partition), end: Number(end) }
})

async function read(isolation) {
  const kafka = new Kafka({ brokers: [addr], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: `read-all-${isolation}`, readUncommitted: isolation === 0, maxWaitTimeInMs: 5 })
  let from = 0
  let unfinished = partitions
  let finish
  const reachEnds = () => new Promise(resolve => (finish = resolve))
  consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error))
  consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload: { topic, partition, lastOffset } }) => {
    unfinished = unfinished.filter(p => p.topic !== topic || p.partition !== partition || Number(lastOffset) < p.end - 1)
    if (unfinished.length === 0) setImmediate(finish)
  })
  await consumer.connect()
  await consumer.subscribe({ topics: [...new Set(partitions.map(p => p.topic))], fromBeginning: true })
  let done = reachEnds()
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch }) => {
      for (const m of batch.messages) console.log(`${isolation} ${from} ${batch.topic} ${batch.partition} ${m.offset}`)
    },
  })
  while (unfinished.length > 0) {
    await done
    from++
    unfinished = partitions.filter(p => from < p.end)
    done = reachEnds()
    for (const { topic, partition } of unfinished) consumer.seek({ topic, partition, offset: String(from) })
  }
  await consumer.disconnect()
}

function fail(error) {
  console.error(error)
  process.exit(1)
}

Promise.all([read(0), read(1)]).catch(fail)
