# Permissions in the namespace of the jobs. `polyshare-runner` is for the functions that submit jobs (run_job, sweep): they
# can write Secrets but not read them. `polyshare-job` is for the steps of a job, and `polyshare-cells` for Argo's own
# containers in a pod with cells. A run has no token.
apiVersion: v1
kind: ServiceAccount
metadata: {name: polyshare-job}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: polyshare-job}
rules:
- {apiGroups: [argoproj.io], resources: [workflowtaskresults], verbs: [create, patch]}
- {apiGroups: [batch], resources: [jobs], verbs: [create, get, list, watch, delete, deletecollection]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, patch]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, get, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [events], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: polyshare-job}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: polyshare-job}
subjects: [{kind: ServiceAccount, name: polyshare-job}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: polyshare-cells}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: polyshare-cells}
rules:
- {apiGroups: [argoproj.io], resources: [workflowtaskresults], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: polyshare-cells}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: polyshare-cells}
subjects: [{kind: ServiceAccount, name: polyshare-cells}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: polyshare-runner}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: polyshare-runner}
rules:
- {apiGroups: [argoproj.io], resources: [workflows], verbs: [create, get, list, deletecollection]}
- {apiGroups: [""], resources: [secrets], verbs: [create, patch, deletecollection]}
- {apiGroups: [""], resources: [pods], verbs: [list, delete]}  # those of a lost node
- {apiGroups: [""], resources: [events], verbs: [list]}  # why a pod with cells waits
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: polyshare-runner}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: polyshare-runner}
subjects: [{kind: ServiceAccount, name: polyshare-runner}]
