# An ingest: one step, which copies files from the inbox to the store and reads each byte once. It runs only our own code.
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata: {name: polyshare-ingest}
spec:
  entrypoint: main
  serviceAccountName: polyshare-job
  arguments:
    parameters:
    - {name: image, value: "polyshare/page:latest"}       # of the steps
    - {name: images, value: ""}                           # prefix of the images built from uv: environments
    - {name: gpu-resource, value: nvidia.com/gpu}
    - {name: runtime-class, value: ""}                    # of runs with GPUs, such as nvidia on k3s
    - {name: node-selector, value: "{}"}                  # JSON, for all pods of a job: they share a volume
    - {name: tolerations, value: "[]"}                    # JSON
    - {name: patience, value: "1800"}                     # seconds that a run waits for its image, or for room in one turn
    - {name: queue, value: ""}                            # Kueue's LocalQueue for trainings; {organisation} is replaced
    - {name: waiting-priority, value: ""}                 # a low PriorityClass for the steps that only wait
    - {name: semaphore, value: ingests}                 # the job's key in queues.yaml; the runner sets it
  synchronization: {semaphores: [{configMapKeyRef: {name: polyshare-queues, key: "{{workflow.parameters.semaphore}}"}}]}
  archiveLogs: false
  activeDeadlineSeconds: 1209600                          # runners set less
  ttlStrategy: {secondsAfterSuccess: 600, secondsAfterFailure: 86400}
  podGC: {strategy: OnWorkflowSuccess, deleteDelayDuration: 60s}
  podMetadata:
    labels: {polyshare.job: "{{workflow.labels.polyshare.job}}", polyshare.attempt: "{{workflow.labels.polyshare.attempt}}"}
    annotations: {karpenter.sh/do-not-disrupt: "true", cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}
  securityContext:
    {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
  podSpecPatch: |
    {"nodeSelector": {{workflow.parameters.node-selector}}, "tolerations": {{workflow.parameters.tolerations}}, "enableServiceLinks": false}
  volumes:
  - {name: job, secret: {secretName: "{{workflow.name}}", defaultMode: 0440}}
  - {name: tmp, emptyDir: {sizeLimit: 256Mi}}
  - {name: work, emptyDir: {sizeLimit: 256Mi}}
  templates:
  - name: main
    retryStrategy:
      {limit: "5", retryPolicy: Always, expression: "lastRetry.exitCode != '3'", backoff: {duration: 5s, factor: "2"}}
    container:
      image: "{{workflow.parameters.image}}"
      imagePullPolicy: IfNotPresent
      terminationMessagePolicy: FallbackToLogsOnError     # the last lines become the workflow's message
      command: [python, -m, polyshare.runner.jobs.argo.entrypoint]
      args: [perform]
      env:
      - {name: POLYSHARE_JOB, value: /run/polyshare/job}
      - {name: POLYSHARE_WORKFLOW, value: "{{workflow.name}}"}
      - {name: POLYSHARE_WORKFLOW_UID, value: "{{workflow.uid}}"}
      - name: POLYSHARE_CLUSTER
        value: |
          {"image": "{{workflow.parameters.image}}", "images": "{{workflow.parameters.images}}", "patience": {{workflow.parameters.patience}},
           "gpu_resource": "{{workflow.parameters.gpu-resource}}", "queue": "{{workflow.parameters.queue}}",
           "runtime_class": "{{workflow.parameters.runtime-class}}",
           "node_selector": {{workflow.parameters.node-selector}}, "tolerations": {{workflow.parameters.tolerations}}}
      securityContext:
        {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      resources:
        requests: {cpu: 100m, memory: 128Mi}
        limits: {cpu: "2", memory: 1Gi}
      volumeMounts:
      - {name: job, mountPath: /run/polyshare, readOnly: true}
      - {name: tmp, mountPath: /tmp}
      - {name: work, mountPath: /job}
