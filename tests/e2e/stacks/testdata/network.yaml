Parameters:
  Stage: {Type: String, Default: first, AllowedValues: [first, broken, second]}
Conditions:
  First: !Equals [!Ref Stage, first]
  Broken: !Equals [!Ref Stage, broken]
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties:
      CidrBlock: 10.0.0.0/16
      EnableDnsHostnames: true
      EnableDnsSupport: true
      InstanceTenancy: default
      Tags: [{Key: !Ref Stage, Value: "${literal}"}]
  SecondBlock:
    Type: AWS::EC2::VPCCidrBlock
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.0.0/16}
  Ipv6Block:
    Type: AWS::EC2::VPCCidrBlock
    Properties: {VpcId: !Ref Vpc, AmazonProvidedIpv6CidrBlock: true}
  Public:
    Type: AWS::EC2::Subnet
    DependsOn: Ipv6Block
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: 10.0.0.0/24
      Ipv6CidrBlock: !Select [0, !Cidr [!Select [0, !GetAtt Vpc.Ipv6CidrBlocks], 2, 64]]
      AvailabilityZone: !Select [0, !GetAZs ""]
      MapPublicIpOnLaunch: !If [First, true, !Ref AWS::NoValue]
      PrivateDnsNameOptionsOnLaunch: !If [First, {HostnameType: resource-name}, !Ref AWS::NoValue]
  Private:
    Type: AWS::EC2::Subnet
    DependsOn: SecondBlock
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.0.0/24, AvailabilityZone: !Select [1, !GetAZs ""]}
  PrivateIpv6:
    Type: AWS::EC2::SubnetCidrBlock
    Properties: {SubnetId: !Ref Private, Ipv6CidrBlock: !Select [1, !Cidr [!Select [0, !GetAtt Vpc.Ipv6CidrBlocks], 2, 64]]}
    DependsOn: Ipv6Block
  # TestEdits renames this one. Detaching the other would wait for the addresses that use it.
  Detached: {Type: AWS::EC2::InternetGateway}
  Gateway: {Type: AWS::EC2::InternetGateway}
  Attachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}
  EgressOnly: {Type: AWS::EC2::EgressOnlyInternetGateway, Properties: {VpcId: !Ref Vpc}}
  NatAddress: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  Nat:
    Type: AWS::EC2::NatGateway
    Properties: {SubnetId: !Ref Public, AllocationId: !GetAtt NatAddress.AllocationId}
  TableA: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  TableB: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  TableLink:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Private, RouteTableId: !If [First, !Ref TableA, !Ref TableB]}
  Route:
    Type: AWS::EC2::Route
    Properties:
      RouteTableId: !Ref TableA
      DestinationCidrBlock: 0.0.0.0/0
      GatewayId: !If [First, !Ref Gateway, !Ref AWS::NoValue]
      NatGatewayId: !If [First, !Ref AWS::NoValue, !Ref Nat]
  Ipv6Route:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref TableB, DestinationIpv6CidrBlock: "::/0", EgressOnlyInternetGatewayId: !Ref EgressOnly}
  AclA: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
  AclB: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
  AclEntry:
    Type: AWS::EC2::NetworkAclEntry
    Properties:
      NetworkAclId: !Ref AclA
      RuleNumber: "100"
      Protocol: 6
      RuleAction: allow
      CidrBlock: 0.0.0.0/0
      PortRange: {From: 80, To: !If [First, 80, 90]}
  AclLink:
    Type: AWS::EC2::SubnetNetworkAclAssociation
    Properties: {SubnetId: !Ref Private, NetworkAclId: !If [First, !Ref AclA, !Ref AclB]}
  Options:
    Type: AWS::EC2::DHCPOptions
    Properties: {DomainName: !Sub "${Stage}.test", DomainNameServers: [AmazonProvidedDNS], NetbiosNodeType: 2}
  OptionsLink:
    Type: AWS::EC2::VPCDHCPOptionsAssociation
    Properties: {VpcId: !Ref Vpc, DhcpOptionsId: !Ref Options}
  Offices:
    Type: AWS::EC2::PrefixList
    Properties:
      PrefixListName: !Ref Stage
      AddressFamily: IPv4
      MaxEntries: !If [First, 1, 2]
      Entries: [{Cidr: 192.0.2.0/24, Description: !Ref Stage}, !If [First, !Ref AWS::NoValue, {Cidr: 10.9.0.0/24}]]
  Web:
    Type: AWS::EC2::SecurityGroup
    DependsOn: Ipv6Block
    Properties:
      GroupDescription: web
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: 6, FromPort: 80, ToPort: 80, CidrIp: 10.0.0.1/8, Description: !Ref Stage}
        - {IpProtocol: tcp, FromPort: 22, ToPort: !If [First, 22, 23], SourcePrefixListId: !Ref Offices}
      SecurityGroupEgress: !If
        - First
        - !Ref AWS::NoValue
        - [{IpProtocol: icmp, FromPort: 252, ToPort: 86, CidrIp: 255.255.255.255/32}]
  Balancer: {Type: AWS::EC2::SecurityGroup, Properties: {GroupDescription: balancer, VpcId: !Ref Vpc}}
  BalancerToWeb:
    Type: AWS::EC2::SecurityGroupEgress
    DependsOn: Ipv6Block
    Properties: {GroupId: !Ref Balancer, DestinationSecurityGroupId: !Ref Web, IpProtocol: tcp, FromPort: 80, ToPort: 80}
  WebFromBalancer:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: !GetAtt Web.GroupId
      SourceSecurityGroupId: !GetAtt Balancer.GroupId
      IpProtocol: -1
      Description: !If [First, balancer, !Ref AWS::NoValue]
  Interface:
    Type: AWS::EC2::NetworkInterface
    Properties:
      SubnetId: !Ref Public
      GroupSet: !If [First, [!Ref Web], !Ref AWS::NoValue]
      Description: !Ref Stage
      SourceDestCheck: false
      SecondaryPrivateIpAddressCount: !If [First, 1, 2]
      Tags: [{Key: stage, Value: !Ref Stage}]
  Address: {Type: AWS::EC2::EIP}
  AddressLink:
    Type: AWS::EC2::EIPAssociation
    Properties: {AllocationId: !GetAtt Address.AllocationId, NetworkInterfaceId: !Ref Interface}
  S3Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: !Sub com.amazonaws.${AWS::Region}.s3
      RouteTableIds: [!If [First, !Ref TableA, !Ref TableB]]
      PolicyDocument: !If
        - First
        - {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: "*", Action: "s3:Get*", Resource: "*"}]}
        - !Ref AWS::NoValue
  StsEndpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: !Sub com.amazonaws.${AWS::Region}.sts
      VpcEndpointType: Interface
      PrivateDnsEnabled: true
      SubnetIds: [!If [First, !Ref Public, !Ref Private]]
      SecurityGroupIds: [!If [First, !Ref Web, !Ref Balancer]]
  Peer: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.2.0.0/16}}
  Peering: {Type: AWS::EC2::VPCPeeringConnection, Properties: {VpcId: !Ref Vpc, PeerVpcId: !Ref Peer}}
  FlowRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: vpc-flow-logs.amazonaws.com}, Action: "sts:AssumeRole"}]
  Flows:
    Type: AWS::EC2::FlowLog
    Properties:
      ResourceId: !Ref Vpc
      ResourceType: VPC
      TrafficType: ALL
      LogGroupName: flows
      DeliverLogsPermissionArn: !GetAtt FlowRole.Arn
  Key: {Type: AWS::EC2::KeyPair, Properties: {KeyName: generated, KeyType: ed25519}}
  Placement: {Type: AWS::EC2::PlacementGroup, Properties: {Strategy: spread}}
  # Fails after the other changes, because the route exists.
  Duplicate:
    Type: AWS::EC2::Route
    Condition: Broken
    DependsOn: [Route, TableLink, AclLink, OptionsLink, WebFromBalancer, Interface, S3Endpoint, StsEndpoint]
    Properties: {RouteTableId: !Ref TableA, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat}
Outputs:
  DefaultGroup: {Value: !GetAtt Vpc.DefaultSecurityGroup}
  DefaultAcl: {Value: !GetAtt Vpc.DefaultNetworkAcl}
  KeyId: {Value: !GetAtt Key.KeyPairId}
  EndpointName: {Value: !Select [0, !GetAtt StsEndpoint.DnsEntries]}
  Secondary: {Value: !Join [" ", !GetAtt Interface.SecondaryPrivateIpAddresses]}
