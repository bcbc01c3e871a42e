"""Jobs on a cluster, as workflows of Argo."""
