"""Settings that mean something else with Rukun cause one warning. See test_transport.py."""

import importlib
import logging

import kombu
import pytest
import rukun
from celery import Celery
from kombu_rukun.beat import RukunScheduler
from rukun._base import notices

pytest_plugins = ["transport_support"]


@pytest.fixture
def use(place, caplog, monkeypatch):
    """Starts the broker, the backend and beat twice with the settings, and returns the warnings."""
    monkeypatch.setattr(notices, "_logged", {})

    def use(**settings):
        for _ in range(2):
            with Celery(broker=place.url, backend=place.url, set_as_current=False) as app:
                app.conf.update(settings)
                assert app.send_task("charge").state == "PENDING"
                RukunScheduler(app).close()
        assert place.count("celery") == 2, "the queue keeps its name"
        return [record.getMessage() for record in caplog.records
                if record.name == "kombu_rukun.settings" and record.levelno == logging.WARNING]
    return use


@pytest.mark.parametrize("settings, name, advice", [
    ({"broker_transport_options": {"global_keyprefix": "a:"}}, "global_keyprefix", "namespace"),
    ({"broker_transport_options": {"visibility_timeout": 60}}, "visibility_timeout",
     "'visibility'"),
    ({"broker_transport_options": {"queue_order_strategy": "priority"}}, "queue_order_strategy",
     "in turn"),
    ({"broker_transport_options": {"priority_steps": [0, 9]}}, "priority_steps", "highest first"),
    ({"broker_transport_options": {"ack_emulation": False}}, "ack_emulation", "redelivers"),
    ({"broker_transport_options": {"made_up": 1}}, "made_up", "no equivalent"),
    ({"result_backend_transport_options": {"global_keyprefix": "a"}}, "result_backend_transport",
     "namespace"),
    ({"redis_password": "secret"}, "redis_password", "token"),
    ({"redis_backend_use_ssl": {"ssl_ca_certs": "ca.pem"}}, "redis_backend_use_ssl", "rukuns://"),
    ({"redbeat_key_prefix": "a:"}, "redbeat_key_prefix", "namespace"),
    ({"task_default_priority": 5, "task_routes": {"charge": {"priority": 5}}}, "priority 5",
     "9 - P"),
    ({"task_queues": [kombu.Queue("celery", max_length=5)]}, "x-max-length", "quota"),
])
def test_one_warning_names_the_equivalent(use, settings, name, advice):
    (warning,) = use(**settings)
    assert name in warning and advice in warning and "secret" not in warning


@pytest.mark.parametrize("settings, name", [
    ({"broker_transport_options": {"global_keyprefix": "a:"}}, "global_keyprefix"),
    ({"result_backend_transport_options": {"global_keyprefix": "a:"}}, "global_keyprefix"),
    ({"redis_db": 1}, "redis_db"), ({"redbeat_key_prefix": "a:"}, "redbeat_key_prefix")])
def test_a_setting_that_separates_applications_needs_a_namespace(place, settings, name):
    url = f"rukun://{place.cluster.nodes[0].rpc}"
    with Celery(broker=url, backend=url, set_as_current=False) as app:
        app.conf.update(settings)
        with pytest.raises(ValueError, match=f"{name}.* delete the setting.* or drain"):
            with app.connection() as connection:
                app.backend, connection.connect(), RukunScheduler(app)


def test_settings_that_work_cause_no_warning(use):
    assert use(broker_transport_options={"visibility": 20, "max_retries": 3, "client": {},
                                         "queue_order_strategy": "round_robin"},
               result_backend_transport_options={"retry_policy": {"max_retries": 1}},
               task_publish_retry_policy={"retry_errors": (KeyError,)},
               task_queues=[kombu.Queue("celery", max_priority=9, message_ttl=600)]) == []


@pytest.mark.parametrize("adapter", ["kombu_rukun", "django_rukun"])
def test_an_old_sdk_is_rejected(adapter, monkeypatch):
    check = importlib.import_module(f"{adapter}.sdk_version")
    monkeypatch.setattr(rukun, "__version__", "0.10.0")
    importlib.reload(check)
    monkeypatch.setattr(rukun, "__version__", "0.6.0")
    with pytest.raises(ImportError, match=f"{adapter} needs version 0.8.0 .* found 0.6.0"):
        importlib.reload(check)
