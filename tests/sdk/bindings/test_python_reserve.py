"""The adapters' second attempt at a write that did not fit."""

import pytest
import rukun
from rukun._connection import reserve


def error(kind, **attributes):
    made = kind("text")
    vars(made).update(attributes)
    return made


def failing(outcome):
    def call(operation, **fields):
        assert (operation, fields) == ("cache.put", {"key": "k", "use_reserve": True})
        raise outcome
    return call


def test_a_write_that_may_have_succeeded_is_not_repeated():
    with pytest.raises(rukun.Full):
        reserve.retry(error(rukun.Full, outcome="unknown"), failing(AssertionError()), "cache.put",
                      key="k")
