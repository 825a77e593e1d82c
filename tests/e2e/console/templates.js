// The templates of the stacks that the browser creates.
const arnOf = name => ({ 'Fn::GetAtt': [name, 'Arn'] })

export const reports = JSON.stringify({
  Description: 'Builds reports from a queue',
  Parameters: { Delay: { Type: 'Number', Default: 0 } },
  Resources: {
    Failed: { Type: 'AWS::SQS::Queue', Properties: { DelaySeconds: { Ref: 'Delay' } } },
    Requests: {
      Type: 'AWS::SQS::Queue',
      Properties: { RedrivePolicy: { deadLetterTargetArn: arnOf('Failed'), maxReceiveCount: 3 } },
    },
    Files: { Type: 'AWS::S3::Bucket' },
    Builder: {
      Type: 'AWS::Lambda::Function',
      Properties: {
        Runtime: 'python3.13',
        Handler: 'index.handler',
        Role: { 'Fn::Sub': 'arn:aws:iam::${AWS::AccountId}:role/notes-indexer' },
        Code: { ZipFile: 'def handler(event, context): pass' },
        Environment: { Variables: { BUCKET: { Ref: 'Files' } } },
      },
    },
    Trigger: {
      Type: 'AWS::Lambda::EventSourceMapping',
      Properties: { EventSourceArn: arnOf('Requests'), FunctionName: { Ref: 'Builder' } },
    },
  },
  Outputs: { QueueURL: { Value: { Ref: 'Requests' } } },
})

/** It fails, because the example application has this log group already. */
export const clash = JSON.stringify({
  Resources: { Log: { Type: 'AWS::Logs::LogGroup', Properties: { LogGroupName: '/ecs/notes' } } },
})
