# A training, a translation or an evaluation, in one of two shapes (docs/jobs.md):
#   cells    One pod. Its main container has the job's token, and the runs happen in sidecars that have closed their network.
#   closed   place → perform. Argo's own pods must reach the API server, so each run is a plain Job (runner/jobs/argo/pod.py).
# If the pod with cells fails, the same workflow goes on with closed pods. Kueue admits Jobs, so its trainings have no cells.
apiVersion: v1
kind: List
items:
- apiVersion: argoproj.io/v1alpha1
  kind: WorkflowTemplate
  metadata: {name: polyshare-train}
  spec: &spec
    entrypoint: main
    serviceAccountName: polyshare-job
    arguments:
      parameters:
      - {name: image, value: "polyshare/page:latest"}     # of the steps; a training's needs the reader of tables
      - {name: images, value: ""}                         # prefix of the images built from uv: environments
      - {name: gpu-resource, value: nvidia.com/gpu}
      - {name: runtime-class, value: ""}                  # of runs with GPUs, such as nvidia on k3s
      - {name: node-selector, value: "{}"}                # JSON
      - {name: tolerations, value: "[]"}                  # JSON
      - {name: patience, value: "1800"}                   # seconds that a run waits for its image, or for room in one turn
      - {name: queue, value: ""}                          # Kueue's LocalQueue for trainings; {organisation} is replaced
      - {name: waiting-priority, value: ""}               # a low PriorityClass for the step that only waits
      - {name: placed-priority, value: ""}                # a higher one, with which a run gets the room that was held for it
      # The runner sets the rest.
      - {name: shape, value: closed}
      - {name: cells, value: "{}"}                        # a patch of the pod, from runner/jobs/argo/cell_pod.py
      - {name: semaphore, value: trainings}               # the job's key in queues.yaml
    synchronization: {semaphores: [{configMapKeyRef: {name: polyshare-queues, key: "{{workflow.parameters.semaphore}}"}}]}
    archiveLogs: false
    activeDeadlineSeconds: 1209600                        # runners set less
    ttlStrategy: {secondsAfterSuccess: 15, secondsAfterFailure: 86400}  # its pods and its volume go with it
    podMetadata:
      labels: {polyshare.job: "{{workflow.labels.polyshare.job}}", polyshare.attempt: "{{workflow.labels.polyshare.attempt}}"}
      annotations: {karpenter.sh/do-not-disrupt: "true", cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}
    securityContext:
      {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
    podSpecPatch: |
      {"tolerations": {{workflow.parameters.tolerations}}, "enableServiceLinks": false}
    volumes:
    - {name: job, secret: {secretName: "{{workflow.name}}", defaultMode: 0440}}
    - {name: tmp, emptyDir: {sizeLimit: 256Mi}}
    - {name: own, emptyDir: {}}                           # of cells; the patch of a large job makes it a claim
    - {name: work, persistentVolumeClaim: {claimName: "{{workflow.name}}-work"}}  # of closed pods; place creates it
    templates:
    - name: main
      steps:
      - - name: cells
          template: cells
          when: >-
            '{{workflow.parameters.shape}}' == 'cells' && '{{workflow.parameters.images}}' != '' &&
            ('{{workflow.parameters.semaphore}}' != 'trainings' || '{{workflow.parameters.queue}}' == '')
          continueOn: {failed: true, error: true}
      - - {name: closed, template: closed, when: "'{{steps.cells.status}}' != 'Succeeded'"}
    - name: closed
      steps:
      - - {name: place, template: place}
      - - name: perform
          template: perform
          when: "'{{steps.place.outputs.parameters.node}}' != ''"
          arguments: {parameters: [{name: node, value: "{{steps.place.outputs.parameters.node}}"}]}
    - name: perform
      inputs: {parameters: [{name: node}]}
      # A repeated step can use any node, because the first one may be lost or drained. The grace is for uploads.
      podSpecPatch: |
        terminationGracePeriodSeconds: 120
        affinity:
          nodeAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: ["{{inputs.parameters.node}}"]}]}}
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms:
              - matchFields: [{key: metadata.name, operator: In, values: ["{{inputs.parameters.node}}"]}]
              - matchExpressions: [{key: kubernetes.io/hostname, operator: "{{=retries == '0' ? 'DoesNotExist' : 'Exists'}}"}]
      retryStrategy: &again
        {limit: "10", retryPolicy: Always, expression: "lastRetry.exitCode != '3'", backoff: {duration: 10s}}
      container: &step
        image: "{{workflow.parameters.image}}"
        imagePullPolicy: IfNotPresent
        terminationMessagePolicy: FallbackToLogsOnError   # the last lines become the workflow's message
        command: [python, -m, polyshare.runner.jobs.argo.entrypoint]
        args: [perform]
        env:
        - {name: POLYSHARE_JOB, value: /run/polyshare/job}
        - {name: POLYSHARE_WORKFLOW, value: "{{workflow.name}}"}
        - {name: POLYSHARE_WORKFLOW_UID, value: "{{workflow.uid}}"}
        - {name: POLYSHARE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - name: POLYSHARE_CLUSTER
          value: |
            {"image": "{{workflow.parameters.image}}", "images": "{{workflow.parameters.images}}", "patience": {{workflow.parameters.patience}},
             "gpu_resource": "{{workflow.parameters.gpu-resource}}", "queue": "{{workflow.parameters.queue}}",
             "runtime_class": "{{workflow.parameters.runtime-class}}", "placed_priority": "{{workflow.parameters.placed-priority}}",
             "node_selector": {{workflow.parameters.node-selector}}, "tolerations": {{workflow.parameters.tolerations}}}
        securityContext:
          {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        resources:
          requests: {cpu: 50m, memory: 128Mi}            # little, because a step mostly waits beside its run
          limits: {cpu: "2", memory: 1Gi}
        volumeMounts:
        - &job {name: job, mountPath: /run/polyshare, readOnly: true}
        - &tmp {name: tmp, mountPath: /tmp}
        - {name: work, mountPath: /job}
    - name: place                                         # it only waits, so runs and functions may evict it
      podSpecPatch: |
        {"nodeSelector": {{workflow.parameters.node-selector}}}
      priorityClassName: "{{workflow.parameters.waiting-priority}}"
      retryStrategy: {<<: *again, limit: "100"}
      container: {<<: *step, args: [place], volumeMounts: [*job, *tmp]}
      outputs: {parameters: [{name: node, valueFrom: {path: /tmp/node}}]}
    - name: cells
      serviceAccountName: polyshare-cells
      metadata: {labels: {polyshare.runs: cells}}
      # The runner's patch gives a token to Argo's two containers only. Argo's own field for that would need a lasting token.
      podSpecPatch: |
        <<: {{=replace(workflow.parameters.cells, '<images>', workflow.parameters.images)}}
        automountServiceAccountToken: false
        nodeSelector: {{workflow.parameters.node-selector}}
      container:
        <<: *step
        command: [python, -m, polyshare.runner.jobs.argo.in_cells]
        args: []
        volumeMounts: [*job, *tmp, {name: own, mountPath: /job}]
- apiVersion: argoproj.io/v1alpha1
  kind: WorkflowTemplate
  metadata: {name: polyshare-translate}
  spec: *spec
