"""rukun.resty releases a fill token however its request ends, and accepts nginx's null."""

import time
import urllib.error

import pytest
from harness.rukun_cluster import wait_until
from test_resty import authority, cluster, nginx  # noqa: F401
from test_resty_features import run

pytestmark = pytest.mark.full


@pytest.mark.parametrize("stale", [0, 600])
@pytest.mark.parametrize("page", ["exit_in_fill", "killed_in_fill"])
def test_a_later_caller_runs_the_function(nginx, page, stale):  # noqa: F811
    query = f"?name={page}{stale}&stale={stale}"
    assert nginx.get(f"fill{query}&value=old") == "old\ndone\n"
    time.sleep(0.1)  # the TTL
    if page == "exit_in_fill":
        with pytest.raises(urllib.error.HTTPError, match="503"):
            nginx.get(page + query)
    else:
        run(nginx, page + query)
    # A token lasts 60 s, which is longer than this request may take.
    # With stale_if_error, the function has failed, so it rests while the old value is served.
    assert nginx.get(f"fill{query}&value=new") == f"{'old' if stale else 'new'}\ndone\n"
    wait_until(lambda: nginx.get(f"fill{query}&value=new") == "new\ndone\n")


def test_a_dropped_timer_is_replaced(nginx):  # noqa: F811
    time.sleep(0.5)  # An earlier test's timer ends.
    assert nginx.get("dropped_timer?name=dropped&value=old") == "old\ndone\n"
    assert nginx.get("fill?name=dropped&value=new") == "new\ndone\n"


@pytest.mark.parametrize("page", ["slow_fill", "nulls", "long_reason"])
def test_page(nginx, cluster, page):  # noqa: F811
    run(nginx, f"{page}?nodes={cluster['n1'].http}")
