"""Warns once about each setting that means something else with Rukun than with Redis.

The settings cannot simply take effect: programs that have them would lose their queues, or
reverse their order, in an upgrade."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from rukun import notices, urls

_LOGGER = "kombu_rukun.settings"

_NAMESPACE = ("applications that differ only in this setting share their data; give each its own "
              "namespace in the URL's path, as in rukun://HOST:7500/staging")
_DEADLINE = 'set {"client": {"deadline": SECONDS}} in the transport options instead'
_PRIORITIES = ("Rukun has the priorities 0 to 9 and delivers the highest first, while Redis "
               "delivers the lowest first")
_FAILOVER = "list several nodes in the URL instead, separated by semicolons"
_TOKEN = "pass a token as the URL's password instead"
_ADDRESS = "put the address in the URL instead"
_REMOVE = "Rukun has no equivalent, so remove it"

#: What to do instead of a transport option. Any other unknown option has no equivalent.
_OPTION_ADVICE = {
    "global_keyprefix": _NAMESPACE,
    "queue_name_prefix": _NAMESPACE,
    "visibility_timeout": "a live worker keeps its tasks for any time, and the broker's option "
                          "'visibility' (30 s) sets when those of a dead worker are redelivered",
    "ack_emulation": "Rukun always redelivers the unacknowledged tasks of a dead worker",
    "priority_steps": _PRIORITIES,
    "queue_order_strategy": "a worker serves its queues in turn; give urgent tasks a higher "
                            "priority within one queue, or their own workers",
    "socket_timeout": _DEADLINE,
    "socket_connect_timeout": _DEADLINE,
    "client_name": 'set {"client": {"name": NAME}} in the transport options instead',
    "master_name": _FAILOVER,
    "sentinel_kwargs": _FAILOVER,
    "result_chord_ordered": "a chord's results are always in the order of its header",
}
#: The options that the transport, kombu or the beat scheduler reads. kombu also copies the retry
#: policy of a publish into the options.
_BROKER_OPTIONS = {"visibility", "deliveries_max", "client", "ssl", "body_encoding",
                   "deadletter_queue", "max_retries", "interval_start", "interval_step",
                   "interval_max", "connect_retries_timeout", "errback", "callback", "on_revive",
                   "retry_errors"}
_BACKEND_OPTIONS = {"retry_policy", "client", "ssl"}
#: Values that describe what Rukun does in any case.
_FULFILLED = {"queue_order_strategy": "round_robin", "ack_emulation": True, "global_keyprefix": "",
              "confirm_publish": True, "fanout_prefix": True, "fanout_patterns": True,
              "result_chord_ordered": True, "x-queue-type": "quorum"}

_QUEUE_ARGUMENTS = {"x-expires", "x-message-ttl", "x-max-priority"}
_QUOTA = "limit the queue with a quota instead"
_ARGUMENT_ADVICE = {
    "x-max-length": _QUOTA,
    "x-max-length-bytes": _QUOTA,
    "x-dead-letter-exchange": "a rejected message is deleted, and one that exceeds "
                              "'deliveries_max' goes to the topic's dead-letter queue",
    "x-delivery-limit": "set the transport option 'deliveries_max' instead",
}

_BACKEND_ADVICE = {
    "redis_backend_use_ssl": "use a rukuns:// URL, and 'ssl' in result_backend_transport_options",
    "redis_db": _NAMESPACE,
    "redis_host": _ADDRESS,
    "redis_port": _ADDRESS,
    "redis_username": _TOKEN,
    "redis_password": _TOKEN,
    "redis_backend_credential_provider": _TOKEN,
    "redis_socket_timeout": _DEADLINE,
    "redis_socket_connect_timeout": _DEADLINE,
    "redis_retry_on_timeout": "set 'retry_policy' in result_backend_transport_options instead",
    "redis_client_name": _OPTION_ADVICE["client_name"],
    "redis_max_connections": _REMOVE,
    "redis_socket_keepalive": _REMOVE,
    "redis_backend_health_check_interval": _REMOVE,
}
_BEAT_ADVICE = {
    "redbeat_key_prefix": _NAMESPACE,
    "redbeat_lock_key": _NAMESPACE,
    "redbeat_redis_url": "set beat_rukun_url instead",
    "redbeat_lock_timeout": 'set {"client": {"session_ttl": SECONDS}} in beat_rukun_options '
                            "instead",
}
_CELERY_DEFAULTS = {"redis_socket_timeout": 120.0}


def _warn(setting: str, advice: str) -> None:
    """Never logs the value, which may be a secret."""
    notices.warn_once("%s has no effect with Rukun: %s", setting, advice, subject=setting,
                      logger=_LOGGER)


def _check_keys(setting: str, given: Mapping[str, Any], supported: Collection[str],
                advice: Mapping[str, str]) -> None:
    for name, value in given.items():
        if name not in supported and value is not None and value != _FULFILLED.get(name):
            _warn(f"{name!r} in {setting}", advice.get(name, _REMOVE))


def _check_conf(conf: Any, advice: Mapping[str, str]) -> None:
    for name in advice:
        if (value := conf.get(name)) and value != _CELERY_DEFAULTS.get(name):
            _warn(name, advice[name])


def _check_tls(setting: str, ssl: object) -> None:
    for key in ssl if isinstance(ssl, Mapping) else ():
        if key.removeprefix("ssl_") not in (*urls.TLS_FILES, *urls.TLS_CHECKS):
            _warn(f"{key!r} in {setting}", "it reads only ca_certs, certfile and keyfile")


def check_broker(options: Mapping[str, Any], ssl: object) -> None:
    _check_keys("broker_transport_options", options, _BROKER_OPTIONS, _OPTION_ADVICE)
    _check_tls("broker_use_ssl", ssl)


def check_queue(arguments: Mapping[str, Any]) -> None:
    _check_keys("a queue's arguments", arguments, _QUEUE_ARGUMENTS, _ARGUMENT_ADVICE)


def check_priority(priority: int) -> None:
    """Messages without a priority have the same order with every broker."""
    if priority:
        notices.warn_once(
            "a message has the priority %d: %s; to keep the order of Redis, replace each priority "
            "P with 9 - P and set task_default_priority to 9; if the order is as intended, set "
            "the level of the logger %s to ERROR", priority, _PRIORITIES, _LOGGER, logger=_LOGGER)


def check_backend(conf: Any) -> None:
    options = conf.result_backend_transport_options or {}
    _check_keys("result_backend_transport_options", options, _BACKEND_OPTIONS, _OPTION_ADVICE)
    _check_tls("the option 'ssl' of the result backend", options.get("ssl"))
    _check_conf(conf, _BACKEND_ADVICE)


def check_beat(conf: Any) -> None:
    _check_conf(conf, _BEAT_ADVICE)
