locals {
  policies = "arn:${data.aws_partition.this.partition}:iam::aws:policy"
}

data "aws_iam_policy_document" "assume" {
  for_each = toset(["eks", "ec2"])

  statement {
    actions = ["sts:AssumeRole"]

    principals {
      type        = "Service"
      identifiers = ["${each.key}.amazonaws.com"]
    }
  }
}

resource "aws_iam_role" "cluster" {
  name               = "${var.name}-cluster"
  assume_role_policy = data.aws_iam_policy_document.assume["eks"].json
}

resource "aws_iam_role_policy_attachment" "cluster" {
  role       = aws_iam_role.cluster.name
  policy_arn = "${local.policies}/AmazonEKSClusterPolicy"
}

resource "aws_eks_cluster" "this" {
  name     = var.name
  version  = var.cluster.version
  role_arn = aws_iam_role.cluster.arn

  enabled_cluster_log_types = ["api", "audit", "authenticator"]

  vpc_config {
    subnet_ids              = values(aws_subnet.private)[*].id
    endpoint_private_access = true
    endpoint_public_access  = length(var.cluster.public_cidrs) > 0
    public_access_cidrs     = length(var.cluster.public_cidrs) > 0 ? var.cluster.public_cidrs : null
  }

  encryption_config {
    resources = ["secrets"]

    provider {
      key_arn = aws_kms_key.data.arn
    }
  }

  depends_on = [aws_iam_role_policy_attachment.cluster]
}

check "api_server" {
  assert {
    condition     = length(var.cluster.public_cidrs) > 0
    error_message = "The cluster can be reached only from inside its VPC. To apply ../workloads from elsewhere, set cluster.public_cidrs."
  }
}

resource "aws_iam_role" "nodes" {
  name               = "${var.name}-nodes"
  assume_role_policy = data.aws_iam_policy_document.assume["ec2"].json
}

resource "aws_iam_role_policy_attachment" "nodes" {
  for_each = toset(["AmazonEKSWorkerNodePolicy", "AmazonEKS_CNI_Policy", "AmazonEC2ContainerRegistryReadOnly"])

  role       = aws_iam_role.nodes.name
  policy_arn = "${local.policies}/${each.key}"
}

locals {
  root_device = "/dev/xvda" # of EKS's images

  # Nothing else in Kubernetes limits the processes of a job. EKS merges this part into the nodes' configuration.
  node_user_data = base64encode(<<-EOT
    MIME-Version: 1.0
    Content-Type: multipart/mixed; boundary="PART"

    --PART
    Content-Type: application/node.eks.aws

    apiVersion: node.eks.aws/v1alpha1
    kind: NodeConfig
    spec:
      kubelet:
        config:
          podPidsLimit: 4096

    --PART--
  EOT
  )
}

# A change of this template replaces all nodes. So without `cluster.disk`, it has no disk, as in earlier releases.
resource "aws_launch_template" "nodes" {
  name      = "${var.name}-nodes"
  user_data = local.node_user_data

  dynamic "block_device_mappings" {
    for_each = var.cluster.disk[*]

    content {
      device_name = local.root_device

      ebs {
        volume_size = block_device_mappings.value
        volume_type = "gp3"
        encrypted   = true
      }
    }
  }
}

check "disk" {
  assert {
    condition     = var.cluster.disk != null
    error_message = "Images and the temporary files of jobs share 20 GiB on each node, so jobs can be evicted. Set cluster.disk = 100; this replaces the nodes."
  }
}

resource "aws_eks_node_group" "this" {
  cluster_name           = aws_eks_cluster.this.name
  node_group_name_prefix = "nodes-"
  ami_type               = "AL2023_x86_64_STANDARD" # the older Amazon Linux 2 can't read a NodeConfig
  node_role_arn          = aws_iam_role.nodes.arn
  subnet_ids             = values(aws_subnet.private)[*].id
  instance_types         = var.cluster.instances

  launch_template {
    id      = aws_launch_template.nodes.id
    version = aws_launch_template.nodes.latest_version
  }

  scaling_config {
    desired_size = var.cluster.min
    min_size     = var.cluster.min
    max_size     = var.cluster.max
  }

  lifecycle {
    create_before_destroy = true
    ignore_changes        = [scaling_config[0].desired_size] # managed by an autoscaler
  }

  # A node can join the cluster only if it reaches EC2 and ECR.
  depends_on = [aws_iam_role_policy_attachment.nodes, aws_route.internet, aws_route_table_association.private, aws_route_table_association.public]
}

resource "aws_iam_role_policy_attachment" "volumes" {
  role       = aws_iam_role.this["volumes"].name
  policy_arn = "${local.policies}/AmazonEBSCSIDriverPolicyV2"
}

# Without the driver, jobs get no volumes. Without the option, EKS accepts NetworkPolicies and ignores them.
resource "aws_eks_addon" "this" {
  for_each = {
    for name, addon in {
      aws-ebs-csi-driver = { is_wanted = var.cluster.volumes, role = aws_iam_role.this["volumes"].arn, values = null }
      vpc-cni            = { is_wanted = var.cluster.network_policies, role = null, values = jsonencode({ enableNetworkPolicy = "true" }) }
    } : name => addon if addon.is_wanted && var.endpoint == "" # the emulator has no add-ons
  }

  cluster_name                = aws_eks_cluster.this.name
  addon_name                  = each.key
  service_account_role_arn    = each.value.role
  configuration_values        = each.value.values
  resolve_conflicts_on_create = "OVERWRITE"           # EKS installs an unmanaged vpc-cni
  preserve                    = each.key == "vpc-cni" # pods would lose their network

  depends_on = [aws_eks_node_group.this, aws_iam_role_policy_attachment.volumes]
}

resource "aws_iam_openid_connect_provider" "cluster" {
  url             = aws_eks_cluster.this.identity[0].oidc[0].issuer
  client_id_list  = ["sts.amazonaws.com"]
  thumbprint_list = ["9e99a48a9960b14926bb7f3b02e22da2b0ab7280"] # required, but not checked by AWS for EKS
}

resource "aws_ecr_repository" "this" {
  for_each = setunion(var.more_repositories, [
    "functions", "page", "ledger", "serve", "gateway", "validator", "env-gate", "env-sklearn", "env-torch",
    "env-translator-onnx", "env-translator-sklearn", "env-translator-torch",
  ])

  name                 = "${var.name}/${each.key}"
  image_tag_mutability = startswith(each.key, "env-") ? "MUTABLE" : "IMMUTABLE" # a security fix replaces an environment's tag
  force_delete         = !var.is_kept

  image_scanning_configuration {
    scan_on_push = true
  }

  encryption_configuration {
    encryption_type = "KMS"
    kms_key         = aws_kms_key.data.arn
  }
}
