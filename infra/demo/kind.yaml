# A cluster for a trial: see kind.sh.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
name: polyshare
# Each node offers all cores of the machine, and Kubernetes itself requests one core of the first.
nodes:
- role: control-plane
- role: worker
kubeadmConfigPatches:
- |
  kind: KubeletConfiguration
  podPidsLimit: 4096
