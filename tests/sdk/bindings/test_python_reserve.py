"""The adapters' second attempt at a write that did not fit."""

import pytest
import rukun
from rukun import reserve


def error(kind, **attributes):
    made = kind("text")
    vars(made).update(attributes)
    return made


def failing(outcome):
    def call(operation, **fields):
        assert (operation, fields) == ("cache.put", {"key": "k", "use_reserve": True})
        raise outcome
    return call


def test_the_rejection_stands_if_the_node_does_not_know_the_field():
    rejection = error(rukun.Full, outcome="not_done")
    with pytest.raises(rukun.Full) as caught:
        reserve.retry(rejection, failing(error(rukun.Invalid, field="use_reserve")), "cache.put",
                      key="k")
    assert caught.value is rejection
    with pytest.raises(rukun.Invalid):
        reserve.retry(rejection, failing(error(rukun.Invalid, field="key")), "cache.put", key="k")


def test_a_write_that_may_have_succeeded_is_not_repeated():
    with pytest.raises(rukun.Full):
        reserve.retry(error(rukun.Full, outcome="unknown"), failing(AssertionError()), "cache.put",
                      key="k")
