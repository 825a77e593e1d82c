// Uses a FIFO queue through the JavaScript SDK v3, which verifies the digests of bodies. The argument is the endpoint.
import assert from "node:assert/strict";
import { QueueDoesNotExist, SQS } from "@aws-sdk/client-sqs";

const sqs = new SQS({ endpoint: process.argv[2], region: "us-east-1" });
const { QueueUrl } = await sqs.createQueue({
  QueueName: "js.fifo",
  Attributes: { FifoQueue: "true", ContentBasedDeduplication: "true" },
});
const bodies = ["one", "zwei 😀", "<three>"];
const Entries = [...bodies, "one"].map((MessageBody, i) => ({ Id: `${i}`, MessageBody, MessageGroupId: "group" }));
assert.equal((await sqs.sendMessageBatch({ QueueUrl, Entries })).Successful.length, 4);

const { Messages } = await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 5 });
assert.deepEqual(Messages.map((message) => message.Body), bodies);
for (const { ReceiptHandle } of Messages) {
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
}
assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages, undefined);

await sqs.deleteQueue({ QueueUrl });
await assert.rejects(sqs.getQueueUrl({ QueueName: "js.fifo" }), QueueDoesNotExist);
