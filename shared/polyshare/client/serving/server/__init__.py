"""`polyshare serve`: one model over HTTP, as plain JSON, CloudEvents and the Open Inference Protocol."""
