# Traefik as the ingress of Knative Serving. It has no address outside the cluster: clients come through the module gateway.
apiVersion: v1
kind: Namespace
metadata: {name: knative-ingress, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik, namespace: knative-ingress}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: knative-ingress}
rules:
- {apiGroups: [""], resources: [services, secrets], verbs: [get, list, watch]}
- {apiGroups: [networking.internal.knative.dev], resources: [ingresses], verbs: [get, list, watch]}
- {apiGroups: [networking.internal.knative.dev], resources: [ingresses/status], verbs: [update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: knative-ingress}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: knative-ingress}
subjects: [{kind: ServiceAccount, name: traefik, namespace: knative-ingress}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: knative-ingress}
spec:
  selector: {matchLabels: {app: traefik}}
  template:
    metadata: {labels: {app: traefik}}
    spec:
      serviceAccountName: traefik
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: traefik
        image: docker.io/library/traefik:latest  # main.tf sets the version
        command: [traefik]
        args:
        - --global.checknewversion=false
        - --global.sendanonymoususage=false
        - --ping
        - --entrypoints.traefik.address=:9000
        - --entrypoints.public.address=:8080
        - --entrypoints.public.transport.respondingtimeouts.readtimeout=600s  # as long as a function may take
        - --entrypoints.private.address=:8081
        - --entrypoints.private.transport.respondingtimeouts.readtimeout=600s
        - --experimental.knative
        - --providers.knative.publicentrypoints=public
        - --providers.knative.publicservice.namespace=knative-ingress
        - --providers.knative.publicservice.name=public
        - --providers.knative.privateentrypoints=private
        - --providers.knative.privateservice.namespace=knative-ingress
        - --providers.knative.privateservice.name=private
        readinessProbe: {httpGet: {path: /ping, port: 9000}, periodSeconds: 2}
        resources:
          requests:
            cpu: 100m
            memory: 64Mi
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: public, namespace: knative-ingress}
spec: {selector: {app: traefik}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: private, namespace: knative-ingress}
spec: {selector: {app: traefik}, ports: [{name: http, port: 80, targetPort: 8081}]}
