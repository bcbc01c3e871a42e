"""Names and limits on which the job of an evaluation and the functions agree."""

FILE = "evaluation.json"  # the result
MAX_BYTES = 1024 * 1024  # of each file that the job writes
PROBLEM = "problem"  # a field of a failed evaluation's result: the kind of its failure
OPTIONS = "by", "least_rows", "blind"  # of a request, besides its parameters
SCORER_OPTIONS = "scorer", "scorer_environment"  # only of a request with a scoring program
