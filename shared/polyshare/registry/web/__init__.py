"""HTTP functions: requests in, answers and problem documents out."""

FUNCTIONS = (
    "register_dataset",
    "register_model",
    "translate",
    "evaluate",
    "query_status",
    "fetch_asset",
    "prove",
    "catalogue",
    "page",
    "hf",
    "govern",
    "webhooks",
    "mlaas",
    "complete_job",
    "anchor",
    "run_job",
    "sweep",
)
