"""The limits of the ledger's trials."""

MONTH = "10000000/month"
LIMITS = (
    MONTH,
    f"400/second; {MONTH}",
    "sliding 100000/day by hour",
    f"sliding 600/4s; {MONTH}",
    "bucket 1500 + 10/second",
)
CLIENTS, MAX_COST = 5, 80
# What a bucket regains between the reading of the store and that of the ledger, or while a request is on its way.
BUCKET_TOLERANCE = 10
