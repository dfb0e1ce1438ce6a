"""The vectors of views, charges, settlements, blocks and check_all. Their rules are in model.py."""
