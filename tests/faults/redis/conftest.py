from api.redis.conftest import redis, tools  # noqa: F401
