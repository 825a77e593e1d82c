# Pairs like those of parts.yaml that need an image.
Anchors:
  - &image {Image: {Type: AWS::EC2::Image::Id}}
  - &zone !Select [0, !GetAZs ""]
  - &server
    Type: AWS::EC2::Instance
    Properties: {ImageId: !Ref Image, InstanceType: t3.nano, AvailabilityZone: *zone}
  - &launch {LaunchTemplateId: !Ref Template, Version: !GetAtt Template.LatestVersionNumber}
Pairs:
  Volume:
    Parameters: *image
    Common: {Data: {Type: AWS::EC2::Volume, Properties: {Size: 1, AvailabilityZone: *zone}}}
    One:
      Server: *server
      Link:
        Type: AWS::EC2::VolumeAttachment
        Properties: {VolumeId: !Ref Data, InstanceId: !Ref Server, Device: /dev/sdf}
    Two:
      Server:
        Type: AWS::EC2::Instance
        Properties:
          ImageId: !Ref Image
          InstanceType: t3.nano
          AvailabilityZone: *zone
          Volumes: [{VolumeId: !Ref Data, Device: /dev/sdf}]
  Address:
    Parameters: *image
    Common: {Server: *server}
    One:
      Address: {Type: AWS::EC2::EIP}
      Link:
        Type: AWS::EC2::EIPAssociation
        Properties: {AllocationId: !GetAtt Address.AllocationId, InstanceId: !Ref Server}
    Two: {Address: {Type: AWS::EC2::EIP, Properties: {InstanceId: !Ref Server}}}
  LifecycleHook:
    Parameters: *image
    Common:
      Template:
        Type: AWS::EC2::LaunchTemplate
        Properties: {LaunchTemplateData: {ImageId: !Ref Image, InstanceType: t3.nano}}
    One:
      Group:
        Type: AWS::AutoScaling::AutoScalingGroup
        Properties: {MinSize: 0, MaxSize: 1, AvailabilityZones: [*zone], LaunchTemplate: *launch}
      Hook:
        Type: AWS::AutoScaling::LifecycleHook
        Properties:
          AutoScalingGroupName: !Ref Group
          LifecycleHookName: drain
          LifecycleTransition: autoscaling:EC2_INSTANCE_TERMINATING
          HeartbeatTimeout: 30
    Two:
      Group:
        Type: AWS::AutoScaling::AutoScalingGroup
        Properties:
          MinSize: 0
          MaxSize: 1
          AvailabilityZones: [*zone]
          LaunchTemplate: *launch
          LifecycleHookSpecificationList:
            - LifecycleHookName: drain
              LifecycleTransition: autoscaling:EC2_INSTANCE_TERMINATING
              HeartbeatTimeout: 60
