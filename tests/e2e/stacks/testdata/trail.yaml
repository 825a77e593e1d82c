Resources:
  Trail:
    Type: AWS::CloudTrail::Trail
    Properties:
      IsLogging: true
      S3BucketName: trails
      EnableLogFileValidation: true
      EventSelectors: []
