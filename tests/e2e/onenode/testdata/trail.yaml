Parameters:
  Logging: {Type: String, Default: "true"}
  Password: {Type: String, NoEcho: true, Default: MARKER-parameter}
Conditions:
  Logs: !Equals [!Ref Logging, "true"]
Resources:
  Secret:
    Type: AWS::SecretsManager::Secret
    Properties: {SecretString: !Ref Password}
  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: Retain
    Properties: {BucketName: audit}
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Properties:
      Bucket: !Ref Bucket
      PolicyDocument:
        Statement:
          - Effect: Allow
            Principal: {Service: cloudtrail.amazonaws.com}
            Action: s3:GetBucketAcl
            Resource: !GetAtt Bucket.Arn
          - Effect: Allow
            Principal: {Service: cloudtrail.amazonaws.com}
            Action: s3:PutObject
            Resource: !Sub ${Bucket.Arn}/all/AWSLogs/${AWS::AccountId}/*
            Condition:
              StringEquals:
                s3:x-amz-acl: bucket-owner-full-control
                aws:SourceArn: !Sub arn:aws:cloudtrail:${AWS::Region}:${AWS::AccountId}:trail/main
  Key:
    Type: AWS::KMS::Key
    Properties:
      KeyPolicy:
        Statement:
          - {Effect: Allow, Principal: {AWS: !Sub "arn:aws:iam::${AWS::AccountId}:root"}, Action: "kms:*", Resource: "*"}
          - Effect: Allow
            Principal: {Service: cloudtrail.amazonaws.com}
            Action: kms:GenerateDataKey*
            Resource: "*"
            Condition: {StringLike: {"kms:EncryptionContext:aws:cloudtrail:arn": "*:trail/main"}}
  Group:
    Type: AWS::Logs::LogGroup
    Properties: {LogGroupName: audit}
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Principal: {Service: cloudtrail.amazonaws.com}, Action: "sts:AssumeRole"}]
      Policies:
        - PolicyName: write
          PolicyDocument:
            Statement:
              - {Effect: Allow, Action: ["logs:CreateLogStream", "logs:PutLogEvents"], Resource: !GetAtt Group.Arn}
  Topic:
    Type: AWS::SNS::Topic
  TopicPolicy:
    Type: AWS::SNS::TopicPolicy
    Properties:
      Topics: [!Ref Topic]
      PolicyDocument:
        Statement:
          - {Effect: Allow, Principal: {Service: cloudtrail.amazonaws.com}, Action: "sns:Publish", Resource: !Ref Topic}
  Trail:
    Type: AWS::CloudTrail::Trail
    DependsOn: [BucketPolicy, TopicPolicy]
    Properties:
      TrailName: main
      IsLogging: !Ref Logging
      IsMultiRegionTrail: !If [Logs, true, !Ref "AWS::NoValue"]
      S3BucketName: !Ref Bucket
      S3KeyPrefix: all
      KMSKeyId: !GetAtt Key.Arn
      SnsTopicName: !GetAtt Topic.TopicName
      EnableLogFileValidation: true
      CloudWatchLogsLogGroupArn: !GetAtt Group.Arn
      CloudWatchLogsRoleArn: !GetAtt Role.Arn
      EventSelectors:
        - {ReadWriteType: WriteOnly, DataResources: [{Type: "AWS::S3::Object", Values: ["arn:aws:s3"]}]}
      Tags: [{Key: !Ref Logging, Value: logging}]
  Queue:
    Type: AWS::SQS::Queue
  QueuePolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Queue]
      PolicyDocument:
        Statement:
          - {Effect: Allow, Principal: {Service: events.amazonaws.com}, Action: "sqs:SendMessage", Resource: "*"}
  Rule:
    Type: AWS::Events::Rule
    Properties:
      EventPattern:
        source: [aws.iam]
        detail-type: [AWS API Call via CloudTrail]
        detail: {requestParameters: {policyArn: [{suffix: /AdministratorAccess}]}}
      Targets: [{Id: queue, Arn: !GetAtt Queue.Arn}]
Outputs:
  Trail: {Value: !GetAtt Trail.Arn}
