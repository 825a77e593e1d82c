# The application on EKS, in the example's VPC.
# - Replace the ${...} values: "terraform output" has the environment, and the image is the repository with its tag.
# - Associate the service account with a role that has the policy of terraform/service.tf.
# - Allow TCP 5432 from the cluster's nodes in the security group notes-database.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: notes
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notes
spec:
  selector:
    matchLabels: {app: notes}
  template:
    metadata:
      labels: {app: notes}
    spec:
      serviceAccountName: notes
      containers:
        - name: app
          image: ${NOTES_IMAGE}
          env:
            - {name: NOTES_BUCKET, value: "${NOTES_BUCKET}"}
            - {name: NOTES_DB_HOST, value: "${NOTES_DB_HOST}"}
            - {name: NOTES_DB_SECRET, value: "${NOTES_DB_SECRET}"}
          readinessProbe:
            httpGet: {path: /health, port: 8080}
            periodSeconds: 2
---
apiVersion: v1
kind: Service
metadata:
  name: notes
spec:
  type: LoadBalancer
  selector: {app: notes}
  ports:
    - {port: 80, targetPort: 8080}
