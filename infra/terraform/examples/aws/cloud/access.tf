# IAM roles for ServiceAccounts (IRSA). anchor can sign with the writer's key. Functions that use objects can access S3 and
# create sessions of the role `inbox`, with which organisations upload files. The SQS source can read the inbox's queue.
locals {
  oidc = replace(aws_iam_openid_connect_provider.cluster.url, "https://", "")

  # The tests run the functions and the store's suite with the accounts and actions in this file.
  store = jsondecode(file("${path.module}/store-role.json"))

  accounts = { anchor = ["anchor"], store = local.store.accounts }
  rights = merge(
    {
      anchor        = data.aws_iam_policy_document.anchor.json
      store         = data.aws_iam_policy_document.store.json
      password      = data.aws_iam_policy_document.password.json
      notifications = data.aws_iam_policy_document.inbox.json
    },
    local.has_autoscaler ? { autoscaler = data.aws_iam_policy_document.autoscaler.json } : {},
  )

  # The ServiceAccounts that can assume each role.
  subjects = merge(
    { for role, names in local.accounts : role => formatlist("${var.namespaces.functions}:%s", names) },
    {
      password      = ["${var.namespaces.functions}:database-password"]
      notifications = ["polyshare-inbox:inbox"]
      volumes       = ["kube-system:ebs-csi-controller-sa"]
    },
    local.has_autoscaler ? { autoscaler = ["kube-system:polyshare-autoscaler"] } : {},
  )
}

data "aws_iam_policy_document" "as" {
  for_each = local.subjects

  statement {
    actions = ["sts:AssumeRoleWithWebIdentity"]

    principals {
      type        = "Federated"
      identifiers = [aws_iam_openid_connect_provider.cluster.arn]
    }

    condition {
      test     = "StringEquals"
      variable = "${local.oidc}:sub"
      values   = formatlist("system:serviceaccount:%s", each.value)
    }

    condition {
      test     = "StringEquals"
      variable = "${local.oidc}:aud"
      values   = ["sts.amazonaws.com"]
    }
  }
}

data "aws_iam_policy_document" "anchor" {
  statement {
    actions   = ["kms:Sign", "kms:GetPublicKey"]
    resources = [aws_kms_key.ledger["writer"].arn]
  }
}

data "aws_iam_policy_document" "password" {
  statement {
    actions   = ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"]
    resources = [local.password]
  }
}

resource "aws_iam_role" "this" {
  for_each = local.subjects

  name               = "${var.name}-${each.key}"
  assume_role_policy = data.aws_iam_policy_document.as[each.key].json
}

resource "aws_iam_role_policy" "this" {
  for_each = local.rights

  name   = each.key
  role   = aws_iam_role.this[each.key].id
  policy = each.value
}

moved {
  from = aws_iam_role.anchor
  to   = aws_iam_role.this["anchor"]
}

moved {
  from = aws_iam_role_policy.anchor
  to   = aws_iam_role_policy.this["anchor"]
}

# Each session of the role `inbox` has a policy that restricts it to one organisation's prefix.
data "aws_iam_policy_document" "as_inbox" {
  statement {
    actions = ["sts:AssumeRole"]

    principals {
      type        = "AWS"
      identifiers = [aws_iam_role.this["store"].arn]
    }
  }
}

data "aws_iam_policy_document" "drops" {
  statement {
    actions   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"]
    resources = ["${aws_s3_bucket.this["inbox"].arn}/*"]
  }

  statement {
    actions   = ["s3:ListBucket", "s3:GetBucketLocation"]
    resources = [aws_s3_bucket.this["inbox"].arn]
  }

  statement {
    actions   = ["kms:Decrypt", "kms:GenerateDataKey"]
    resources = [aws_kms_key.data.arn]
  }
}

resource "aws_iam_role" "inbox" {
  name               = "${var.name}-inbox"
  assume_role_policy = data.aws_iam_policy_document.as_inbox.json
}

resource "aws_iam_role_policy" "inbox" {
  name   = "inbox"
  role   = aws_iam_role.inbox.id
  policy = data.aws_iam_policy_document.drops.json
}

data "aws_iam_policy_document" "inbox" {
  statement {
    actions   = ["sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueueAttributes", "sqs:GetQueueUrl"]
    resources = [aws_sqs_queue.inbox.arn]
  }
}

data "aws_iam_policy_document" "store" {
  statement {
    sid       = "Objects"
    actions   = local.store.objects
    resources = [for bucket in aws_s3_bucket.this : "${bucket.arn}/*"]
  }

  statement {
    sid       = "Lists"
    actions   = local.store.buckets
    resources = values(aws_s3_bucket.this)[*].arn
  }

  statement {
    sid       = "Sessions"
    actions   = ["sts:AssumeRole"]
    resources = ["arn:${data.aws_partition.this.partition}:iam::${data.aws_caller_identity.this.account_id}:role/${var.name}-inbox"]
  }

  statement {
    sid       = "Key"
    actions   = ["kms:Decrypt", "kms:GenerateDataKey"]
    resources = [aws_kms_key.data.arn]

    condition {
      test     = "StringEquals"
      variable = "kms:ViaService"
      values   = ["s3.${var.region}.amazonaws.com"]
    }
  }
}

# The SQS source of Knative before 1.20 can't assume a role, and needs this user.
# Create its access key with `aws iam create-access-key`, to keep it out of Terraform's state.
resource "aws_iam_user" "inbox" {
  name = "${var.name}-inbox"
}

resource "aws_iam_user_policy" "inbox" {
  name   = "inbox"
  user   = aws_iam_user.inbox.name
  policy = data.aws_iam_policy_document.inbox.json
}

moved {
  from = aws_iam_user.this["inbox"]
  to   = aws_iam_user.inbox
}

moved {
  from = aws_iam_user_policy.this["inbox"]
  to   = aws_iam_user_policy.inbox
}
