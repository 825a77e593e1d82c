// Stores the object "node" in $BUCKET, with the SDK's endpoint as its content.
// eslint-disable-next-line @typescript-eslint/no-require-imports -- the test runs this file as a CommonJS script
const { S3Client, PutObjectCommand } = require("@aws-sdk/client-s3");

const { BUCKET, AWS_ENDPOINT_URL } = process.env;
new S3Client().send(new PutObjectCommand({ Bucket: BUCKET, Key: "node", Body: AWS_ENDPOINT_URL }));
