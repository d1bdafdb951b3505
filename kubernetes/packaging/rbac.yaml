# The account of drover-kubernetes, which runs outside of the cluster.
apiVersion: v1
kind: ServiceAccount
metadata: {name: drover-kubernetes, namespace: kube-system}
---
# Kubernetes adds a token that does not expire. Delete this Secret to revoke it.
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: drover-kubernetes
  namespace: kube-system
  annotations: {kubernetes.io/service-account.name: drover-kubernetes}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: drover-kubernetes}
rules:
  - {apiGroups: [""], resources: [services, nodes], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: drover-kubernetes}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: drover-kubernetes}
subjects: [{kind: ServiceAccount, name: drover-kubernetes, namespace: kube-system}]
