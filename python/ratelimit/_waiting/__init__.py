"""Waits for pending calls: on a thread, in greenlets, or in the event loops of asyncio and trio."""
