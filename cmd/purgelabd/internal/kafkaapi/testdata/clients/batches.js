// Copies records as batches.py does: node batches.js write BROKER TOPIC none|gzip, or read BROKER TOPIC COUNT
const fs = require("fs");
const { CompressionTypes, Kafka, logLevel } = require("kafkajs");

const [verb, broker, topic, argument] = process.argv.slice(2);
const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING }); // it would log to standard output

async function write() {
  const messages = fs.readFileSync(0, "utf8").trimEnd().split("\n").map((line) => {
    const [header, key, value] = line.split("\t");
    return { headers: Object.fromEntries([header.split(":")]), key, value };
  });
  const producer = kafka.producer();
  const compression = argument === "gzip" ? CompressionTypes.GZIP : CompressionTypes.None;
  await producer.connect();
  while (messages.length > 0) await producer.send({ topic, compression, messages: messages.splice(0, 6000) });
  await producer.disconnect();
}

async function read() {
  const consumer = kafka.consumer({ groupId: topic });
  const lines = [];
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => {
      lines.push(`${Object.entries(message.headers).flat().join(":")}\t${message.key}\t${message.value}\n`);
      if (lines.length === Number(argument)) process.stdout.write(lines.join(""), () => process.exit());
    },
  });
}

({ write, read })[verb]();
