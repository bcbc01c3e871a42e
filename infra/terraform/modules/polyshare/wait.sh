#!/bin/sh
# The steps of wait.tf. KUBECONFIG, NAMESPACE and TIMEOUT (seconds) come from there.
#   set-up   waits for the Jobs that migrate the database, create the buckets and deploy the contracts
#   failed   prints the revisions that Knative has given up on, as JSON
#   ready    restarts those, and waits for the probe of a store without S3 keys, and for all functions and triggers
set -eu

k() { kubectl -n "$NAMESPACE" "$@"; }

deadline=$(($(date +%s) + TIMEOUT))

is_met() {  # is_met SECONDS CONDITION OBJECT…: after the deadline, it ends the script instead of failing
  seconds=$1 condition=$2
  shift 2
  report=$(k wait --timeout="${seconds}s" --for="condition=$condition" "$@" 2>&1) && return
  if [ "$(date +%s)" -ge "$deadline" ]; then
    echo "$report" >&2
    echo "polyshare doctor --cluster --namespace $NAMESPACE names the cause. Fix it, then apply again." >&2
    exit 1
  fi
  sleep 5
  return 1
}

failed_revisions() {
  k get configurations.serving.knative.dev -l app.kubernetes.io/part-of=polyshare -o go-template='
    {{- range .items}}{{$newest := .status.latestCreatedRevisionName}}
      {{- range .status.conditions}}{{if and $newest (eq .type "Ready") (eq .status "False")}}{{$newest}} {{end}}{{end}}
    {{- end}}'
}

case $1 in
set-up)
  # The owner's Secret is deleted once the contracts exist. The Job of a later release then never starts.
  owner=$(k get secret polyshare-ledger-owner --ignore-not-found -o name)
  jobs=$(k get jobs -l app.kubernetes.io/part-of=polyshare -o name)
  for job in $jobs; do
    case $job in */ledger-deploy-*) [ -n "$owner" ] || continue ;; esac
    until is_met 10 Complete "$job"; do
      echo "waiting for $job"
    done
  done
  ;;
failed)
  # Before the first apply, the cluster may not know Knative.
  printf '{"revisions": "%s"}\n' "$(failed_revisions 2>/dev/null)"
  ;;
ready)
  probes=$(k get jobs -l app=probe-store -o name)
  for job in $probes; do
    until is_met 10 Complete "$job"; do
      echo "waiting for $job"
    done
  done
  for revision in $(failed_revisions); do
    k delete revisions.serving.knative.dev "$revision" --ignore-not-found --wait=false # Knative creates it again
  done
  until is_met 60 Ready ksvc,trigger,broker,pingsource --all; do
    # If its webhook was down, Knative tries a trigger's subscription again only after a change.
    k annotate subscriptions.messaging.knative.dev --all --overwrite "polyshare/retried=$(date +%s)" >/dev/null || true
  done
  ;;
esac
