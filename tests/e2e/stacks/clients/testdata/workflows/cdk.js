const gateway = require('aws-cdk-lib/aws-apigateway')
const dynamodb = require('aws-cdk-lib/aws-dynamodb')
const lambda = require('aws-cdk-lib/aws-lambda')
const logs = require('aws-cdk-lib/aws-logs')
const sns = require('aws-cdk-lib/aws-sns')
const sqs = require('aws-cdk-lib/aws-sqs')
const sfn = require('aws-cdk-lib/aws-stepfunctions')
const tasks = require('aws-cdk-lib/aws-stepfunctions-tasks')
const { App, CfnOutput, CustomResource, Duration, RemovalPolicy, Stack } = require('aws-cdk-lib/core')
const { Provider } = require('aws-cdk-lib/custom-resources')

const { IntegrationPattern, JsonPath, TaskInput } = sfn
const app = new App()
const revision = Number(app.node.tryGetContext('revision') ?? 1)
const removalPolicy = RemovalPolicy.DESTROY

const functionOf = (stack, id, handler) =>
  new lambda.Function(stack, id, {
    runtime: lambda.Runtime.NODEJS_26_X,
    code: lambda.Code.fromInline(`exports.handler = ${handler}`),
    handler: 'index.handler',
    timeout: Duration.seconds(60),
  })

const machineOf = (stack, id, chain, props) =>
  new sfn.StateMachine(stack, id, { definitionBody: sfn.DefinitionBody.fromChainable(chain), ...props })

function addOrders(stack) {
  const partitionKey = { name: 'id', type: dynamodb.AttributeType.STRING }
  const table = new dynamodb.Table(stack, 'Table', { partitionKey, removalPolicy })
  const approvals = new sqs.Queue(stack, 'Approvals')
  const message = TaskInput.fromObject({ prices: JsonPath.listAt('$') })

  const price = new tasks.LambdaInvoke(stack, 'Price', {
    lambdaFunction: functionOf(stack, 'Pricer', `async item => item.length * ${revision}`),
    outputPath: '$.Payload',
  })
  const each = new sfn.Map(stack, 'Each item', { itemsPath: '$.items', maxConcurrency: 1 }).itemProcessor(price)
  const pricing = new tasks.StepFunctionsStartExecution(stack, 'Get prices', {
    stateMachine: machineOf(stack, 'Pricing', each),
    integrationPattern: IntegrationPattern.RUN_JOB,
    outputPath: '$.Output',
  })
  const record = new sfn.Parallel(stack, 'Record', { resultPath: JsonPath.DISCARD }).branch(
    new tasks.DynamoPutItem(stack, 'Store', {
      table,
      item: { id: tasks.DynamoAttributeValue.fromString(JsonPath.executionName) },
    }),
    new tasks.SnsPublish(stack, 'Publish', { topic: new sns.Topic(stack, 'Topic'), message }),
    new tasks.EventBridgePutEvents(stack, 'Emit', {
      entries: [{ source: 'shop', detailType: 'Order', detail: message }],
    }),
    new tasks.SqsSendMessage(stack, 'Ask', {
      queue: approvals,
      integrationPattern: IntegrationPattern.WAIT_FOR_TASK_TOKEN,
      messageBody: TaskInput.fromObject({ taskToken: JsonPath.taskToken }),
    }),
  )
  const count = tasks.CallAwsService.jsonata(stack, 'Count', {
    service: 'dynamodb',
    action: 'scan',
    parameters: { TableName: table.tableName, ConsistentRead: true },
    iamResources: [table.tableArn],
    outputs: { orders: '{% $states.result.Count %}', total: '{% $sum($states.input) %}' },
  })
  const orders = machineOf(stack, 'Orders', pricing.next(record).next(count), {
    logs: { destination: new logs.LogGroup(stack, 'Logs', { removalPolicy }), level: sfn.LogLevel.ALL },
    tracingEnabled: true,
  })
  new CfnOutput(stack, 'Machine', { value: orders.stateMachineArn })
  new CfnOutput(stack, 'Queue', { value: approvals.queueUrl })
}

function addAPI(stack) {
  const echo = new sfn.Choice(stack, 'Has an item')
    .when(sfn.Condition.isPresent('$.body.item'), new sfn.Pass(stack, 'Echo'))
    .otherwise(new sfn.Fail(stack, 'Reject', { error: 'NoItem', cause: 'Name an item' }))
  const stateMachine = machineOf(stack, 'Express', echo, { stateMachineType: sfn.StateMachineType.EXPRESS })
  new CfnOutput(stack, 'ApiId', { value: new gateway.StepFunctionsRestApi(stack, 'Api', { stateMachine }).restApiId })
}

// The resource completes after some polls. A negative revision never does, so that the provider's waiter gives up.
function addSlowResource(stack) {
  const provider = new Provider(stack, 'Provider', {
    onEventHandler: functionOf(stack, 'OnEvent', async () => ({
      PhysicalResourceId: 'slow',
      ReadyAt: Date.now() + 5000,
    })),
    isCompleteHandler: functionOf(
      stack,
      'IsComplete',
      async ({ ReadyAt, RequestType, ResourceProperties: { Revision } }) =>
        Date.now() < ReadyAt || Revision < 0
          ? { IsComplete: false }
          : { IsComplete: true, Data: { Result: `${RequestType} ${Revision}` } },
    ),
    queryInterval: Duration.seconds(2),
    totalTimeout: Duration.seconds(10),
  })
  const { serviceToken } = provider
  const resource = new CustomResource(stack, 'Slow', { serviceToken, properties: { Revision: revision } })
  new CfnOutput(stack, 'Result', { value: resource.getAttString('Result') })
}

const shop = new Stack(app, 'Shop')
addOrders(shop)
addAPI(shop)
addSlowResource(new Stack(app, 'Custom'))
