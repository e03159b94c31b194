"""A pytest plugin for failures that pytest-xdist does not turn into a failed run: a worker that
crashes outside a test, and a test file that does not exist."""

import pytest

_processes = {}


def pytest_sessionstart(session: pytest.Session) -> None:
    for argument in session.config.args:
        if not (session.config.invocation_params.dir / argument.partition("::")[0]).exists():
            raise pytest.UsageError(f"file or directory not found: {argument}")


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(config: pytest.Config) -> None:
    """xdist kills a worker that has not exited after 10 s, which a busy machine can exceed."""
    config.pluginmanager.getplugin("dsession").nodemanager.EXIT_TIMEOUT = 120


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_newgateway(gateway) -> None:
    _processes[gateway.id] = gateway._io.popen  # execnet has no public way to the exit status


@pytest.hookimpl(trylast=True)  # after xdist has stopped the workers
def pytest_sessionfinish(session: pytest.Session) -> None:
    for name, process in _processes.items():
        if process.wait() != 0:
            print(f"\nE   worker {name} exited with status {process.returncode}")
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
