from api.conftest import cluster, fresh  # noqa: F401
