# `. tools/cluster/env.sh`: where the test cluster lives, and the variables that lead the tests and the demo to it.
CLUSTER=${POLYSHARE_CLUSTER:-${XDG_CACHE_HOME:-$HOME/.cache}/polyshare-cluster}
CLUSTER_SCRIPTS=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
CLUSTER_IP=10.200.0.1  # of both nodes, the API server, the resolver and the image registry
RUN=$CLUSTER/run  # all that down.sh removes
export PATH=$CLUSTER/conda/bin:$PATH:$CLUSTER_SCRIPTS/../../.make/terraform/bin
export KUBECONFIG=$RUN/super-admin.conf REGISTRY=$CLUSTER_IP:5000

# For infra/images/publish.sh. images.py has put stand-ins for the makers' images into the registry.
export ENGINE=buildah PUSH_ARGS=--tls-verify=false PULL_ARGS=--tls-verify=false
export BUILD_ARGS="--isolation chroot --network host --tls-verify=false"
export BASE=$REGISTRY/base:1 JOB_BASE=$REGISTRY/job-base:1
export POSTGRES=$REGISTRY/test/postgres:1 SEAWEEDFS=$REGISTRY/test/seaweedfs:1
export VALIDATOR=$REGISTRY/test/validator:1 GATEWAY=$REGISTRY/test/gateway:1

# For Terraform: the providers of `make test-terraform`, and mirrors of the controllers' files and images.
export TF_CLI_CONFIG_FILE=$RUN/terraform.rc
export VARIABLES=$RUN/demo.tfvars
export POLYSHARE_TEST_CONTROLLERS="{\"manifests\": \"http://127.0.0.1:5001\", \"images\": \"$REGISTRY/{name}:1\"}"

# For tests/infra/platform/conftest.py.
export POLYSHARE_TEST_REGISTRY=$REGISTRY POLYSHARE_TEST_SPARE_NODE=spare POLYSHARE_TEST_KUBELET=$CLUSTER_SCRIPTS/spare.sh
