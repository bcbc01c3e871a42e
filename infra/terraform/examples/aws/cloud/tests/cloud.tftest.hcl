# The rules of AWS that neither the provider nor the emulator checks.
mock_provider "aws" {
  source = "./tests/mocks"
}

variables {
  name    = "acme-polyshare"
  region  = "eu-central-1"
  cluster = { public_cidrs = ["203.0.113.7/32"], disk = 100 }
  gpus    = { l4 = { instance = "g6.xlarge" } }
}

run "aws_accepts_the_first_apply" {
  command = plan

  assert {
    condition = alltrue([
      for one in concat([aws_security_group.database], values(aws_vpc_security_group_ingress_rule.database)) :
      can(regex("^[a-zA-Z0-9. _:/()#,@\\[\\]+=&;{}!$*-]{1,255}$", one.description))
    ])
    error_message = "EC2 refuses a character in a description."
  }
  assert {
    condition     = aws_db_instance.this.engine_version == "17" && aws_db_instance.this.auto_minor_version_upgrade
    error_message = "An apply after an automatic upgrade would try to downgrade the database."
  }
  assert {
    condition     = keys(aws_eks_addon.this) == ["aws-ebs-csi-driver", "vpc-cni"]
    error_message = "Jobs get no volumes, or NetworkPolicies are ignored."
  }
  assert {
    condition     = strcontains(base64decode(aws_launch_template.nodes.user_data), "podPidsLimit") && contains(keys(aws_ecr_repository.this), "serve")
    error_message = "Jobs have no limit on their processes, or the image serve has no repository."
  }
  assert {
    condition     = [for name in ["env-sklearn", "functions"] : aws_ecr_repository.this[name].image_tag_mutability] == ["MUTABLE", "IMMUTABLE"]
    error_message = "A security fix can't replace the tag of an environment."
  }
  assert {
    condition     = contains(keys(aws_ecr_repository.this), "validator")
    error_message = "publish.sh can't push the validators' image."
  }
  assert {
    condition     = keys(aws_route.internet) == ["private", "public"]
    error_message = "A route table has no separate route to the internet."
  }
  assert {
    condition     = aws_launch_template.nodes.block_device_mappings[0].ebs[0].volume_size == 100
    error_message = "The nodes ignore cluster.disk."
  }
  assert {
    condition     = keys(aws_eks_node_group.gpu) == ["l4/eu-central-1b"]
    error_message = "The GPU nodes are not in exactly those zones of the network that offer them."
  }
  assert {
    condition     = aws_eks_node_group.gpu["l4/eu-central-1b"].scaling_config[0].desired_size == 0 && contains(keys(aws_iam_role_policy.this), "autoscaler")
    error_message = "An idle GPU node costs money, or nothing can start one."
  }
  assert {
    condition     = aws_eks_node_group.gpu["l4/eu-central-1b"].tags["k8s.io/cluster-autoscaler/node-template/resources/ephemeral-storage"] == "200G"
    error_message = "The autoscaler starts no first node for a job, which requests ephemeral storage."
  }
  assert {
    condition     = aws_eks_node_group.gpu["l4/eu-central-1b"].labels == tomap(local.gpu_types.l4.node_selector)
    error_message = "Jobs don't select the GPU nodes."
  }
  assert {
    condition     = one(aws_eks_node_group.gpu["l4/eu-central-1b"].taint).key == one(local.gpu_types.l4.tolerations).key
    error_message = "Jobs don't tolerate the GPU nodes."
  }
  assert {
    condition     = strcontains(base64decode(aws_launch_template.gpu["l4"].user_data), "podPidsLimit")
    error_message = "Jobs on GPU nodes have no limit on their processes."
  }
}

run "earlier_input_keeps_its_versions_and_nodes_and_gets_warnings" {
  command = plan

  variables {
    database = { version = "17.5" }
    cluster  = {}
    gpus     = {}
  }

  expect_failures = [check.api_server, check.disk]

  assert {
    condition     = !aws_db_instance.this.auto_minor_version_upgrade
    error_message = "RDS would leave the pinned version."
  }
  assert {
    condition     = length(aws_launch_template.nodes.block_device_mappings) == 0
    error_message = "An upgrade would replace all nodes."
  }
  assert {
    condition     = !contains(keys(aws_iam_role.this), "autoscaler")
    error_message = "An upgrade would install a second autoscaler beside the operator's."
  }
}

run "an_instance_type_that_no_zone_offers_is_refused" {
  command = plan

  plan_options {
    target = [aws_launch_template.gpu]
  }

  override_data {
    target = data.aws_ec2_instance_type_offerings.gpu
    values = { locations = ["eu-central-1c"] }
  }

  expect_failures = [aws_launch_template.gpu]
}

run "a_name_that_rds_refuses_is_refused_first" {
  command = plan

  variables {
    name = "acme--models"
  }

  expect_failures = [var.name]
}
