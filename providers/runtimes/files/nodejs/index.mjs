// Starts AWS's runtime interface client. Version 4 starts when it is imported.
if (process.env.AWS_EXECUTION_ENV === "AWS_Lambda_nodejs22.x") {
  const { run } = await import("./aws-lambda-ric/dist/index.mjs");
  await run(process.env.LAMBDA_TASK_ROOT, process.env._HANDLER);
} else {
  await import("./aws-lambda-ric/index.mjs");
}
