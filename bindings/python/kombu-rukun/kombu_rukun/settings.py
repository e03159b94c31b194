"""Warns once about each setting that means something else with Rukun than with Redis.

The settings cannot simply take effect: programs that have them would lose their queues, or
reverse their order, in an upgrade. One that keeps applications apart on Redis is an error, unless
`prefix`, the URL's namespace, already does that."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from rukun._base import notices, urls
from rukun.backends._shared.settings import (ADDRESS, FAILOVER, NAMESPACE, REMOVE, TOKEN, report,
                                             warn)

LOGGER = "kombu_rukun.settings"

_DEADLINE = 'set {"client": {"deadline": SECONDS}} in the transport options instead'
_PRIORITIES = ("Rukun has the priorities 0 to 9 and delivers the highest first, while Redis "
               "delivers the lowest first")

#: What to do instead of a transport option. Any other unknown option has no equivalent.
_OPTION_ADVICE = {
    "global_keyprefix": NAMESPACE,
    "queue_name_prefix": NAMESPACE,
    "visibility_timeout": "a live worker keeps its tasks for any time, and the broker's option "
                          "'visibility' (30 s) sets when those of a dead worker are redelivered",
    "ack_emulation": "Rukun always redelivers the unacknowledged tasks of a dead worker",
    "priority_steps": _PRIORITIES,
    "queue_order_strategy": "a worker serves its queues in turn; give urgent tasks a higher "
                            "priority within one queue, or their own workers",
    "socket_timeout": _DEADLINE,
    "socket_connect_timeout": _DEADLINE,
    "client_name": 'set {"client": {"name": NAME}} in the transport options instead',
    "master_name": FAILOVER,
    "sentinel_kwargs": FAILOVER,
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
    "redis_db": NAMESPACE,
    "redis_host": ADDRESS,
    "redis_port": ADDRESS,
    "redis_username": TOKEN,
    "redis_password": TOKEN,
    "redis_backend_credential_provider": TOKEN,
    "redis_socket_timeout": _DEADLINE,
    "redis_socket_connect_timeout": _DEADLINE,
    "redis_retry_on_timeout": "set 'retry_policy' in result_backend_transport_options instead",
    "redis_client_name": _OPTION_ADVICE["client_name"],
    "redis_max_connections": REMOVE,
    "redis_socket_keepalive": REMOVE,
    "redis_backend_health_check_interval": REMOVE,
}
_BEAT_ADVICE = {
    "redbeat_key_prefix": NAMESPACE,
    "redbeat_lock_key": NAMESPACE,
    "redbeat_redis_url": "set beat_rukun_url instead",
    "redbeat_lock_timeout": 'set {"client": {"session_ttl": SECONDS}} in beat_rukun_options '
                            "instead",
}
_CELERY_DEFAULTS = {"redis_socket_timeout": 120.0, "redbeat_key_prefix": "redbeat:",
                    "redbeat_lock_key": "redbeat::lock"}


def _check_keys(setting: str, given: Mapping[str, Any], supported: Collection[str],
                advice: Mapping[str, str], prefix: str) -> None:
    for name, value in given.items():
        if name not in supported and value is not None and value != _FULFILLED.get(name):
            report(f"{name!r} in {setting}", advice.get(name, REMOVE), value, prefix, LOGGER)


def _check_conf(conf: Any, advice: Mapping[str, str], prefix: str) -> None:
    for name in advice:
        if (value := conf.get(name)) and value != _CELERY_DEFAULTS.get(name):
            report(name, advice[name], value, prefix, LOGGER)


def _check_tls(setting: str, ssl: object) -> None:
    for key in ssl if isinstance(ssl, Mapping) else ():
        if key.removeprefix("ssl_") not in (*urls.TLS_FILES, *urls.TLS_CHECKS):
            warn(f"{key!r} in {setting}", "it reads only ca_certs, certfile and keyfile", LOGGER)


def check_broker(options: Mapping[str, Any], ssl: object, prefix: str) -> None:
    _check_keys("broker_transport_options", options, _BROKER_OPTIONS, _OPTION_ADVICE, prefix)
    _check_tls("broker_use_ssl", ssl)


def check_queue(arguments: Mapping[str, Any]) -> None:
    _check_keys("a queue's arguments", arguments, _QUEUE_ARGUMENTS, _ARGUMENT_ADVICE, "")


def check_priority(priority: int) -> None:
    """Messages without a priority have the same order with every broker."""
    if priority:
        notices.warn_once(
            "a message has the priority %d: %s; to keep the order of Redis, replace each priority "
            "P with 9 - P and set task_default_priority to 9; if the order is as intended, set "
            "the level of the logger %s to ERROR", priority, _PRIORITIES, LOGGER, logger=LOGGER)


def check_backend(conf: Any, prefix: str) -> None:
    options = conf.result_backend_transport_options or {}
    _check_keys("result_backend_transport_options", options, _BACKEND_OPTIONS, _OPTION_ADVICE,
                prefix)
    _check_tls("the option 'ssl' of the result backend", options.get("ssl"))
    _check_conf(conf, _BACKEND_ADVICE, prefix)


def check_beat(conf: Any, prefix: str) -> None:
    _check_conf(conf, _BEAT_ADVICE, prefix)
