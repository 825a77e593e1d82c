apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: gp2
provisioner: ebs.csi.aws.com
parameters: {type: gp2, fsType: ext4}
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
