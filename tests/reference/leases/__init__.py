"""Leases with IDs, as a store keeps them: the model, its cases and random traffic."""
