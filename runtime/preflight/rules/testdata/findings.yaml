Parameters:
  Open: {Type: String}
  Secret: {Type: String, NoEcho: true}
  Version: {Type: String, AllowedValues: ["11.4", "10.5"]}
Conditions:
  Maybe: !Equals [!Ref Open, a]
Resources:
  Conditional: # warning: Firehose
    Type: AWS::SNS::Subscription
    Condition: Maybe
    Properties:
      Protocol: firehose
  BadEndpoint: # problem: invocationEndpoint.*pattern
    Type: AWS::Events::ApiDestination
    Properties: {ConnectionArn: !Ref Open, HttpMethod: GET, InvocationEndpoint: "https://<host>/"}
  OpenEndpoint:
    Type: AWS::Events::ApiDestination
    Properties: {ConnectionArn: !Ref Open, HttpMethod: GET, InvocationEndpoint: !Sub "https://${Open}/"}
  CreditAlarm: # warning: CPUCreditBalance
    Type: AWS::CloudWatch::Alarm
    Properties: {Namespace: AWS/EC2, MetricName: CPUCreditBalance}
  InstanceStore: # warning: instance store
    Type: AWS::EC2::Instance
    Properties:
      BlockDeviceMappings: [{DeviceName: /dev/sdb, VirtualName: ephemeral0}]
  AgentQuery: # warning: ECS agent
    Type: AWS::EC2::Instance
    Properties:
      UserData: !Base64 curl localhost:51678/v1/tasks
  FarPeer: # problem: PeerRegion
    Type: AWS::EC2::VPCPeeringConnection
    Properties: {PeerRegion: eu-west-1}
  PrivateImage: # warning: private registry
    Type: AWS::Lambda::Function
    Properties:
      Code: {ImageUri: 123456789012.dkr.ecr.us-east-1.amazonaws.com/app}
  ArmImage: # problem: arm64
    Type: AWS::Lambda::Function
    Properties: {PackageType: Image, Architectures: [arm64]}
  ArmBinary:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: provided.al2023
      Architectures: [arm64]
  ArmScript:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: python3.13
      Architectures: [arm64]
  ArmInstance: # warning: arm64
    Type: AWS::EC2::Instance
    Properties:
      InstanceType: t4g.nano
  PublicLayer: # warning: only at AWS
    Type: AWS::Lambda::Function
    Properties:
      Layers: [!Sub "arn:aws:lambda:${AWS::Region}:123456789012:layer:tools:${Open}"]
  KinesisSource: # problem: only SQS queues and DynamoDB streams
    Type: AWS::Lambda::EventSourceMapping
    Properties: {EventSourceArn: !Sub "arn:aws:kinesis:${AWS::Region}:${AWS::AccountId}:stream/clicks"}
  StreamedTable:
    Type: AWS::DynamoDB::Table
  StreamSource:
    Type: AWS::Lambda::EventSourceMapping
    Properties: {EventSourceArn: !GetAtt StreamedTable.StreamArn, StartingPosition: LATEST}
  StreamWithoutPosition: # problem: TRIM_HORIZON or LATEST
    Type: AWS::Lambda::EventSourceMapping
    Properties: {EventSourceArn: !GetAtt StreamedTable.StreamArn}
  OwnLayer:
    Type: AWS::Lambda::Function
    Properties:
      Layers: [!Sub "arn:aws:lambda:${AWS::Region}:${AWS::AccountId}:layer:tools:1"]
  CodeRole: # warning: calls to polly
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument: {Statement: {Principal: {Service: lambda.amazonaws.com}}}
      Policies:
        - PolicyDocument:
            Statement:
              - {Effect: Allow, Action: ["polly:*", "xray:*", "SQS:*", "cloudwatch:*", "ssmmessages:*", "*"]}
              - {Effect: Deny, Action: "glue:*"}
  Attached: # warning: calls to athena
    Type: AWS::IAM::Policy
    Properties:
      Roles: [!Ref CodeRole]
      PolicyDocument: {Statement: {Effect: Allow, Action: "athena:*"}}
  Managed: # warning: calls to polly
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument: {Statement: {Principal: {Service: ecs-tasks.amazonaws.com}}}
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/AmazonPollyFullAccess", "arn:aws:iam::aws:policy/ReadOnlyAccess"]
  NoPolicy: # problem: does not exist
    Type: AWS::IAM::User
    Properties:
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/Nothing"]
  AbsentService: # warning: glue
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument: {Statement: {Principal: {Service: glue.amazonaws.com}}}
  Image: # warning: ami-0123
    Type: AWS::EC2::Instance
    Properties:
      ImageId: ami-0123456789abcdef0
  Alias:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: "{{resolve:ssm:/aws/service/debian/release/12/latest/amd64}}"
      UserData: !Base64 "# not yum install\napt-get install nginx"
  Windows: # problem: public SSM parameter
    Type: AWS::EC2::Instance
    Properties:
      ImageId: "{{resolve:ssm:/aws/service/ami-windows-latest/any}}"
  Script: # warning: ec2-user
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData: {UserData: {"Fn::Base64": !Sub "dnf install ${Open}; su ec2-user ${Image.PrivateIp}"}}
  GPU: # problem: p3.2xlarge
    Type: AWS::EC2::Instance
    Properties:
      InstanceType: p3.2xlarge
  Zone: # warning: eu-west-1a
    Type: AWS::EC2::Subnet
    Properties:
      AvailabilityZone: eu-west-1a
  Endpoint: # problem: glue
    Type: AWS::EC2::VPCEndpoint
    Properties:
      ServiceName: !Sub com.amazonaws.${AWS::Region}.glue
  Registry:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      ServiceName: !Sub com.amazonaws.${AWS::Region}.ecr.dkr
  Silent: # warning: never fires
    Type: AWS::Events::Rule
    Properties:
      EventPattern: {source: [aws.glue], detail: {jobName: [!Ref Open]}}
  Target: # problem: not supported
    Type: AWS::Events::Rule
    Properties:
      Targets:
        - Arn: !Sub arn:aws:glue:${AWS::Region}:${AWS::AccountId}:workflow/${Open}
        - Arn: !Sub arn:aws:lambda:${AWS::Region}:${AWS::AccountId}:function:${Open}
  Replica: # problem: eu-west-1
    Type: AWS::DynamoDB::GlobalTable
    Properties:
      Replicas: [{Region: eu-west-1}]
  Universal: # problem: glue
    Type: AWS::Scheduler::Schedule
    Properties:
      Target: {Arn: "arn:aws:scheduler:::aws-sdk:glue:startJobRun"}
  Text: # warning: SMS
    Type: AWS::SNS::Topic
    Properties:
      Subscription: [{Protocol: sms}, {Protocol: sqs}, {Protocol: !Ref Secret}]
  Mail: # warning: sns.smtp_url
    Type: AWS::SNS::Subscription
    Properties:
      Protocol: email
  Postgres: # problem: postgres 16
    Type: AWS::RDS::DBInstance
    Properties:
      Engine: postgres
      EngineVersion: 16
  Minor:
    Type: AWS::RDS::DBInstance
    Properties:
      Engine: postgres
      EngineVersion: "15.4"
      DBInstanceClass: db.t2.micro
  LaterMinor: # warning: 15.99
    Type: AWS::RDS::DBInstance
    Properties:
      Engine: postgres
      EngineVersion: "15.99"
  MariaDB: # problem: mariadb 11.4
    Type: AWS::RDS::DBInstance
    Properties:
      Engine: mariadb
      EngineVersion: !Ref Version
  Kubernetes: # problem: 1.20
    Type: AWS::EKS::Cluster
    Properties:
      Version: "1.20"
  ScalingProvider: # warning: launches no instances
    Type: AWS::ECS::CapacityProvider
    Properties:
      AutoScalingGroupProvider: {AutoScalingGroupArn: group, ManagedScaling: {Status: ENABLED}}
  HostTask: # warning: task_host_accounts
    Type: AWS::ECS::TaskDefinition
    Properties:
      NetworkMode: host
      ContainerDefinitions: [{Name: !Ref Open, Image: !Ref Open, Memory: "64"}]
  HostService: # problem: awsvpc and bridge
    Type: AWS::ECS::Service
    Properties:
      TaskDefinition: !Ref HostTask
      LoadBalancers: [{ContainerPort: 80}]
  BridgeTask:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions: [{Name: a, Image: a, Memory: 64, PortMappings: [{ContainerPort: 80, HostPort: 80}]}]
  BridgeService:
    Type: AWS::ECS::Service
    Properties:
      TaskDefinition: !Ref BridgeTask
      LoadBalancers: [{ContainerPort: 80}]
  OpenHealthCheck:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions: [{Name: a, Image: a, Memory: 64, HealthCheck: {Command: [!Ref Open, "true"]}}]
  Splunk: # problem: log drivers
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions: [{Name: a, Image: a, Memory: 64, LogConfiguration: {LogDriver: splunk}}]
  Strict: # problem: strictest
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      LoadBalancerAttributes: [{Key: routing.http.desync_mitigation_mode, Value: strictest}]
  Alarm: # warning: AWS/Glue
    Type: AWS::CloudWatch::Alarm
    Properties:
      Namespace: AWS/Glue
  Board: # warning: cannot run
    Type: AWS::CloudWatch::Dashboard
    Properties:
      DashboardBody: !Sub |
        {"widgets": [{"query": "SOURCE '${Open}' | fields a"}, {"query": "SOURCE '${Open}' | juggle a"}]}
  Api:
    Type: AWS::ApiGatewayV2::Api
    Properties:
      Name: api
  Rest:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Body:
        swagger: "2.0"
        info: {title: !Ref Api}
        paths:
          /a: {get: {x-amazon-apigateway-integration: {type: aws_proxy, httpMethod: POST, uri: !Ref Api}}}
          /b: {get: {x-amazon-apigateway-integration: {type: http, httpMethod: !Ref Api, uri: !Ref Api}}}
  RestSpeech: # warning: calls polly
    Type: AWS::ApiGateway::RestApi
    Properties:
      Body:
        openapi: 3.0.1
        paths:
          /a:
            get:
              x-amazon-apigateway-integration:
                {type: aws, httpMethod: POST, credentials: !Ref Api, uri: "arn:aws:apigateway:us-east-1:polly:path/v1"}
  RestUsers: # problem: Cognito
    Type: AWS::ApiGateway::RestApi
    Properties:
      Body:
        swagger: "2.0"
        paths: {/a: {get: {security: [{users: []}]}}}
        securityDefinitions:
          users:
            type: apiKey
            name: Authorization
            in: header
            x-amazon-apigateway-authtype: cognito_user_pools
            x-amazon-apigateway-authorizer: {type: cognito_user_pools, providerARNs: [!Ref Api]}
  RestAction: # warning: calls sqs:Juggle
    Type: AWS::ApiGateway::Method
    Properties:
      Integration:
        Type: AWS
        IntegrationHttpMethod: POST
        Credentials: !Ref Api
        Uri: !Sub arn:aws:apigateway:${AWS::Region}:sqs:action/Juggle
  RestStatus: # problem: Integration
    Type: AWS::ApiGateway::Method
    Properties:
      Integration: {Type: MOCK, IntegrationResponses: [{StatusCode: 200, SelectionPattern: "("}]}
  RestTokens: # problem: identitySource
    Type: AWS::ApiGateway::Authorizer
    Properties: {RestApiId: !Ref Rest, Name: tokens, Type: TOKEN, AuthorizerUri: !Ref Api}
  RestPath: # problem: path part
    Type: AWS::ApiGateway::Resource
    Properties: {PathPart: a/b}
  RestCache: # warning: never cached
    Type: AWS::ApiGateway::Stage
    Properties: {CacheClusterEnabled: true}
  URL: # warning: URLSuffix
    Type: AWS::SSM::Parameter
    Properties:
      Value: !Sub https://${Api}.execute-api.${AWS::Region}.amazonaws.com/
  Trail: # problem: data events
    Type: AWS::CloudTrail::Trail
    Properties:
      EventSelectors: [{DataResources: [{Type: "AWS::Lambda::Function"}]}]
  WideSubnet: # problem: /64
    Type: AWS::EC2::Subnet
    Properties:
      Ipv6CidrBlock: !Select [0, !Cidr [!Ref Open, 2, 66]]
  Subnet:
    Type: AWS::EC2::Subnet
    Properties:
      Ipv6CidrBlock: !Select [0, !Cidr [!Ref Open, 2, 64]]
  Connection: # problem: HTTP header
    Type: AWS::Events::Connection
    Properties:
      AuthParameters: {ApiKeyAuthParameters: {ApiKeyName: two words}}
  Texter: # warning: SMS
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument: {Statement: {Principal: {Service: lambda.amazonaws.com}}}
      Policies:
        - PolicyDocument: {Statement: {Effect: Allow, Action: "sns:Publish", NotResource: "arn:aws:sns:*:*:*"}}
  Workflow:
    Type: AWS::StepFunctions::StateMachine
    Properties:
      Definition: {StartAt: A, States: {A: {Type: Task, Resource: "${function}", End: true}}}
      DefinitionSubstitutions: {function: !Ref Open}
  DeadEnd: # problem: Nowhere
    Type: AWS::StepFunctions::StateMachine
    Properties:
      Definition:
        StartAt: A
        States:
          A: {Type: Choice, Choices: [{Variable: $.a, IsNull: true, Next: B}], Default: Nowhere}
          B: {Type: Succeed}
  AbsentIntegration: # problem: States/A/Resource.*glue
    Type: AWS::StepFunctions::StateMachine
    Properties:
      DefinitionString: !Sub |
        {"StartAt": "A", "TimeoutSeconds": ${Open}, "States": {
          "A": {"Type": "Task", "Resource": "arn:${AWS::Partition}:states:::glue:startJobRun", "End": true}}}
  ModelTask: # warning: only the models
    Type: AWS::StepFunctions::StateMachine
    Properties:
      Definition:
        StartAt: A
        States:
          A: {Type: Task, Resource: "arn:aws:states:::bedrock:invokeModel", Parameters: {ModelId: a.b, Body: {}}, End: true}
  DistributedMap: # problem: Distributed Map
    Type: AWS::StepFunctions::StateMachine
    Properties:
      Definition:
        StartAt: A
        States:
          A:
            Type: Map
            ItemProcessor:
              ProcessorConfig: {Mode: DISTRIBUTED}
              StartAt: B
              States: {B: {Type: Task, Resource: !Ref Open, End: true}}
            End: true
  PipeFromKinesis: # problem: Source
    Type: AWS::Pipes::Pipe
    Properties:
      Source: !Sub arn:aws:kinesis:us-east-1:${AWS::AccountId}:stream/${Open}
      Enrichment: !Sub arn:aws:execute-api:us-east-1:${AWS::AccountId}:${Open}/live/POST/orders
      Target: !Sub arn:aws:states:us-east-1:${AWS::AccountId}:stateMachine:${Open}
  PipeToFirehose: # problem: Target
    Type: AWS::Pipes::Pipe
    Properties:
      Source: !Sub arn:aws:dynamodb:us-east-1:${AWS::AccountId}:table/${Open}
      Enrichment: !Sub arn:aws:events:us-east-1:${AWS::AccountId}:api-destination/${Open}
      Target: !Sub arn:aws:firehose:us-east-1:${AWS::AccountId}:deliverystream/${Open}
  GroupByAttributes: # problem: InstanceRequirements
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      MixedInstancesPolicy: {LaunchTemplate: {Overrides: [{InstanceRequirements: {VCpuCount: {Min: 2}}}]}}
  WeightedGroup: # problem: WeightedCapacity
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      MixedInstancesPolicy: {LaunchTemplate: {Overrides: [{WeightedCapacity: 2}]}}
  ZonalShift: # problem: ZonalShiftEnabled does not support the value true
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AvailabilityZoneImpairmentPolicy: {ZonalShiftEnabled: true}
      DesiredCapacityType: units
  TemplateByAttributes: # warning: InstanceRequirements
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData: {InstanceRequirements: {VCpuCount: {Min: 2}, MemoryMiB: {Min: 512}}}
  ParquetFlowLog: # problem: FileFormat does not support the value parquet
    Type: AWS::EC2::FlowLog
    Properties: {ResourceType: VPC, LogDestinationType: !Ref Open, DestinationOptions: {FileFormat: parquet}}
