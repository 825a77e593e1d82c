# The input of the recorded "spinifex check".
Resources:
  Queue:
    Type: AWS::SQS::Queue
  Antenna:
    Type: AWS::GroundStation::Config
