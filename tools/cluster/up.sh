#!/usr/bin/env bash
# up.sh — starts an empty Kubernetes cluster and an image registry as processes of this machine, without Docker.
# It needs root on Debian 12 and go, and changes the machine's network and packages: use a machine that you can throw away.
# The cluster has the node `main`, and the tainted node `spare`. down.sh removes it.
set -euo pipefail
. "$(dirname "$0")/env.sh"
. "$CLUSTER_SCRIPTS/processes.sh"
cd "$CLUSTER_SCRIPTS/../.."
PKI=$RUN/pki PODS=10.244.0.0/16 SERVICES=10.96.0.0/16
export RUN CLUSTER_IP PODS SERVICES

configure() {  # configure FILE DESTINATION: a file of conf/, with the variables filled in
  mkdir -p "$(dirname "$2")"
  envsubst <"$CLUSTER_SCRIPTS/conf/$1" >"$2"
}

start_network() {
  ip link add polyshare0 type bridge
  ip address add "$CLUSTER_IP/32" dev polyshare0
  ip link set polyshare0 up
  sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1 fs.inotify.max_user_instances=8192
  configure network.nft "$RUN/network.nft"
  nft -f "$RUN/network.nft"
  configure bridge.conflist "$RUN/cni/bridge.conflist"
}

start_mirrors() {
  configure registry.yml "$RUN/registry.yml"
  configure hosts.toml "$RUN/registries/$REGISTRY/hosts.toml"
  configure hosts.toml "$RUN/registries/docker.io/hosts.toml"  # for the image of doctor's probes
  configure demo.tfvars "$VARIABLES"
  configure terraform.rc "$TF_CLI_CONFIG_FILE"
  start registry docker-registry serve "$RUN/registry.yml"
  start manifests .venv/bin/python -m http.server --bind 127.0.0.1 --directory "$CLUSTER/manifests" 5001
  wait_for registry curl --fail --noproxy '*' "http://$REGISTRY/v2/"
}

push_images() {
  local container
  mmdebstrap --quiet --variant=extract --include=python3,dash,busybox bookworm "$RUN/python3"
  container=$(buildah from scratch)
  buildah copy --quiet "$container" "$RUN/python3" /
  buildah commit --quiet --rm --disable-compression=false $PUSH_ARGS "$container" "docker://$REGISTRY/python3:base"
  env -u BASE infra/images/debian-base.sh "$BASE"
  env -u BASE infra/images/debian-base.sh --jobs "$JOB_BASE"
  .venv/bin/python -m tools.cluster.images "$CLUSTER"
} >/dev/null

start_control_plane() {
  configure kubeadm.yaml "$RUN/kubeadm.yaml"
  kubeadm init phase certs all --config "$RUN/kubeadm.yaml" &>"$RUN/log/kubeadm.log"
  kubeadm init phase kubeconfig all --config "$RUN/kubeadm.yaml" --kubeconfig-dir "$RUN" &>>"$RUN/log/kubeadm.log"
  start etcd etcd --data-dir "$RUN/etcd" --unsafe-no-fsync
  # This etcd is too old for WatchList. With it, many watches fail, and Argo notices a finished step up to a minute late.
  start apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --feature-gates=WatchList=false --allow-privileged \
    --bind-address="$CLUSTER_IP" --advertise-address="$CLUSTER_IP" --service-cluster-ip-range="$SERVICES" \
    --authorization-mode=Node,RBAC --client-ca-file="$PKI/ca.crt" \
    --tls-cert-file="$PKI/apiserver.crt" --tls-private-key-file="$PKI/apiserver.key" \
    --kubelet-client-certificate="$PKI/apiserver-kubelet-client.crt" --kubelet-client-key="$PKI/apiserver-kubelet-client.key" \
    --kubelet-preferred-address-types=InternalIP --service-account-issuer=https://kubernetes.default.svc.cluster.local \
    --service-account-key-file="$PKI/sa.pub" --service-account-signing-key-file="$PKI/sa.key"
  wait_for apiserver kubectl get --raw /readyz
  kubectl create clusterrolebinding kubeadm --clusterrole=cluster-admin --group=kubeadm:cluster-admins
  start controller-manager kube-controller-manager --kubeconfig="$RUN/controller-manager.conf" --leader-elect=false \
    --secure-port=0 --use-service-account-credentials --enable-hostpath-provisioner \
    --root-ca-file="$PKI/ca.crt" --service-account-private-key-file="$PKI/sa.key"
  start scheduler kube-scheduler --kubeconfig="$RUN/scheduler.conf" --leader-elect=false --secure-port=0
  kubectl apply -f "$CLUSTER_SCRIPTS/conf/storageclass.yaml"
}

start_node() {  # start_node NAME PORT TAINTS
  export NODE=$1 PORT=$2 TAINTS=$3
  configure containerd.toml "$RUN/$NODE/containerd.toml"
  configure kubelet.yaml "$RUN/$NODE/kubelet.yaml"
  # A kubelet kills the pods in its control group that it doesn't know, so each has its own.
  for hierarchy in $(findmnt --types cgroup,cgroup2 --noheadings --list --output TARGET); do
    mkdir -p "$hierarchy/polyshare-$NODE"
  done
  start "containerd-$NODE" containerd --config "$RUN/$NODE/containerd.toml"
  start_kubelet "$NODE"
  wait_for "kubelet-$NODE" kubectl wait --for=condition=Ready "node/$NODE" --timeout=0
}

# The nodes share an address, so one process of each kind serves both.
start_pod_network() {
  configure Corefile "$RUN/Corefile"
  start dns coredns -conf "$RUN/Corefile"
  start proxy kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=nftables --cluster-cidr="$PODS" --hostname-override=main \
    --conntrack-max-per-core=0 --healthz-bind-address=127.0.0.1
  # The range of node ports is open to every pod, whatever its policy. kube-proxy translates real ones earlier.
  start policies "$CLUSTER/programs/github.com/cloudnativelabs/kube-router/v2/cmd/kube-router" --kubeconfig="$KUBECONFIG" \
    --hostname-override=main --run-router=false --run-service-proxy=false --enable-cni=false --health-port=0 \
    --service-cluster-ip-range="$SERVICES" --service-node-port-range=0-1
  wait_for policies iptables --list KUBE-ROUTER-FORWARD --numeric
}

[ ! -e "$RUN" ] || { echo "$RUN exists: run tools/cluster/down.sh first" >&2; exit 1; }
"$CLUSTER_SCRIPTS/build.sh"
mkdir -p "$RUN"/{pid,log}
start_network
start_mirrors
push_images
start_control_plane
start_node main 10250 '[]'
start_node spare 10260 '[{key: gpu, effect: NoSchedule}]'
start_pod_network
echo "The cluster is ready. To use it, run: . tools/cluster/env.sh"
