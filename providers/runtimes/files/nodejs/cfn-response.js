// Sends the result of a CloudFormation custom resource, with the interface of AWS's module of this name.
"use strict";

exports.SUCCESS = "SUCCESS";
exports.FAILED = "FAILED";

exports.send = async (event, context, status, data, physicalResourceId, noEcho) => {
  const body = JSON.stringify({
    Status: status,
    Reason: `See the details in CloudWatch Log Stream: ${context.logStreamName}`,
    PhysicalResourceId: physicalResourceId || context.logStreamName,
    StackId: event.StackId,
    RequestId: event.RequestId,
    LogicalResourceId: event.LogicalResourceId,
    NoEcho: noEcho || false,
    Data: data,
  });
  try {
    // A Buffer gets no content type, and the URL is signed for none.
    const response = await fetch(event.ResponseURL, { method: "PUT", body: Buffer.from(body) });
    await response.arrayBuffer();
    console.log(`Status code: ${response.status}`);
  } catch (error) {
    console.log(`cfn-response.send failed: ${error}`);
  }
  context.done?.();
};
