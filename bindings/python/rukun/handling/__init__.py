"""The decisions of a worker, which the blocking and the asyncio runner share."""
