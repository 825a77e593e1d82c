# Pairs of templates that declare the same things through different resources. Each side is added to Common.
# An update from one side to the other must keep those things, also when it fails.
# Drifts names a resource that may drift. Refused has, by side, the reason for which an update to that side must fail.
Anchors:
  - &trust {Statement: [{Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: "sts:AssumeRole"}]}
  - &read {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "s3:GetObject", Resource: "*"}]}
  - &deny {Version: "2012-10-17", Statement: [{Effect: Deny, Action: "s3:*", Resource: "*"}]}
  - &role {Type: AWS::IAM::Role, Properties: {AssumeRolePolicyDocument: *trust}}
  - &send
    Version: "2012-10-17"
    Statement: [{Effect: Allow, Principal: {Service: sns.amazonaws.com}, Action: "sqs:SendMessage", Resource: "*"}]
  - &refuse
    Version: "2012-10-17"
    Statement: [{Effect: Deny, Principal: "*", Action: "sqs:SendMessage", Resource: "*"}]
  - &vpc {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.0.0.0/16}}
  - &partner {Sid: partner, Effect: Allow, Principal: {AWS: "arn:aws:iam::111122223333:root"},
              Action: "events:PutEvents", Resource: "*"}
  - &other {Sid: other, Effect: Allow, Principal: {AWS: "arn:aws:iam::444455556666:root"},
            Action: "events:PutEvents", Resource: "*"}
Pairs:
  RenamedPolicy:
    Common: {Role: *role}
    One: {Old: {Type: AWS::IAM::Policy, Properties: {PolicyName: p, PolicyDocument: *deny, Roles: [!Ref Role]}}}
    Two: {New: {Type: AWS::IAM::Policy, Properties: {PolicyName: p, PolicyDocument: *read, Roles: [!Ref Role]}}}
  InlinePolicy:
    One:
      Role: *role
      Policy: {Type: AWS::IAM::Policy, Properties: {PolicyName: p, PolicyDocument: *deny, Roles: [!Ref Role]}}
    Two: &withPolicy
      Role:
        Type: AWS::IAM::Role
        Properties: {AssumeRolePolicyDocument: *trust, Policies: [{PolicyName: p, PolicyDocument: *read}]}
  RolePolicy:
    One:
      Role: *role
      Policy: {Type: AWS::IAM::RolePolicy, Properties: {PolicyName: p, PolicyDocument: *deny, RoleName: !Ref Role}}
    Two: *withPolicy
  Membership:
    Common: {Group: {Type: AWS::IAM::Group}}
    One:
      User: {Type: AWS::IAM::User}
      Member: {Type: AWS::IAM::UserToGroupAddition, Properties: {GroupName: !Ref Group, Users: [!Ref User]}}
    Two: {User: {Type: AWS::IAM::User, Properties: {Groups: [!Ref Group]}}}
  Attachment:
    One:
      Role: *role
      Policy: {Type: AWS::IAM::ManagedPolicy, Properties: {PolicyDocument: *deny, Roles: [!Ref Role]}}
    Two:
      Role: {Type: AWS::IAM::Role, Properties: {AssumeRolePolicyDocument: *trust, ManagedPolicyArns: [!Ref Policy]}}
      Policy: {Type: AWS::IAM::ManagedPolicy, Properties: {PolicyDocument: *deny}}
  QueuePolicy:
    Common: {Queue: {Type: AWS::SQS::Queue}}
    One: {Old: {Type: AWS::SQS::QueuePolicy, Properties: {Queues: [!Ref Queue], PolicyDocument: *send}}}
    Two: {New: {Type: AWS::SQS::QueuePolicy, Properties: {Queues: [!Ref Queue], PolicyDocument: *refuse}}}
  Subscription:
    Common: {Queue: {Type: AWS::SQS::Queue}}
    One:
      Topic: {Type: AWS::SNS::Topic}
      Link:
        Type: AWS::SNS::Subscription
        Properties: {TopicArn: !Ref Topic, Protocol: sqs, Endpoint: !GetAtt Queue.Arn}
    Two: {Topic: {Type: AWS::SNS::Topic, Properties: {Subscription: [{Protocol: sqs, Endpoint: !GetAtt Queue.Arn}]}}}
  InboundRule:
    Common: {Vpc: *vpc}
    One:
      Group: {Type: AWS::EC2::SecurityGroup, Properties: {GroupDescription: web, VpcId: !Ref Vpc}}
      Rule:
        Type: AWS::EC2::SecurityGroupIngress
        Properties: {GroupId: !Ref Group, IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 10.0.0.0/8, Description: a}
    Two:
      Group:
        Type: AWS::EC2::SecurityGroup
        Properties:
          GroupDescription: web
          VpcId: !Ref Vpc
          SecurityGroupIngress: [{IpProtocol: 6, FromPort: 80, ToPort: 80, CidrIp: 10.0.0.0/8, Description: b}]
  PeerByName:
    Common:
      Vpc: *vpc
      Peer: {Type: AWS::EC2::SecurityGroup, Properties: {GroupName: peer, GroupDescription: peer, VpcId: !Ref Vpc}}
    One:
      Group: {Type: AWS::EC2::SecurityGroup, DependsOn: Peer, Properties: {GroupDescription: web, VpcId: !Ref Vpc}}
      Rule:
        Type: AWS::EC2::SecurityGroupIngress
        Properties: {GroupId: !Ref Group, IpProtocol: -1, SourceSecurityGroupId: !Ref Peer}
    Two:
      Group:
        Type: AWS::EC2::SecurityGroup
        DependsOn: Peer
        Properties:
          GroupDescription: web
          VpcId: !Ref Vpc
          SecurityGroupIngress: [{IpProtocol: -1, SourceSecurityGroupName: peer}]
  NetworkACL:
    Common:
      Vpc: *vpc
      Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.0.0.0/24}}
      A: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
      B: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
    One: {Old: {Type: AWS::EC2::SubnetNetworkAclAssociation, Properties: {SubnetId: !Ref Subnet, NetworkAclId: !Ref A}}}
    Two: {New: {Type: AWS::EC2::SubnetNetworkAclAssociation, Properties: {SubnetId: !Ref Subnet, NetworkAclId: !Ref B}}}
  DHCPOptions:
    Common:
      Vpc: *vpc
      A: {Type: AWS::EC2::DHCPOptions, Properties: {DomainName: a.test}}
      B: {Type: AWS::EC2::DHCPOptions, Properties: {DomainName: b.test}}
    One: {Old: {Type: AWS::EC2::VPCDHCPOptionsAssociation, Properties: {VpcId: !Ref Vpc, DhcpOptionsId: !Ref A}}}
    Two: {New: {Type: AWS::EC2::VPCDHCPOptionsAssociation, Properties: {VpcId: !Ref Vpc, DhcpOptionsId: !Ref B}}}
  CapacityProviders:
    One:
      Cluster: {Type: AWS::ECS::Cluster}
      Providers:
        Type: AWS::ECS::ClusterCapacityProviderAssociations
        Properties: {Cluster: !Ref Cluster, CapacityProviders: [FARGATE], DefaultCapacityProviderStrategy: []}
    Two: {Cluster: {Type: AWS::ECS::Cluster, Properties: {CapacityProviders: [FARGATE, FARGATE_SPOT]}}}
  BusPolicy:
    Common:
      Statement:
        Type: AWS::Events::EventBusPolicy
        Properties: {EventBusName: !Ref Bus, StatementId: other, Statement: *other}
    One: {Bus: {Type: AWS::Events::EventBus, Properties: {Name: !Ref AWS::StackName}}}
    Two:
      Bus:
        Type: AWS::Events::EventBus
        Properties: {Name: !Ref AWS::StackName, Policy: {Version: "2012-10-17", Statement: [*partner]}}
    # The bus's policy has more statements than its property.
    Drifts: Bus
  BusStatement:
    One:
      Bus: {Type: AWS::Events::EventBus, Properties: {Name: !Ref AWS::StackName}}
      Statement:
        Type: AWS::Events::EventBusPolicy
        Properties: {EventBusName: !Ref Bus, StatementId: partner, Statement: *partner}
    Two:
      Bus:
        Type: AWS::Events::EventBus
        Properties: {Name: !Ref AWS::StackName, Policy: {Version: "2012-10-17", Statement: [*partner]}}
