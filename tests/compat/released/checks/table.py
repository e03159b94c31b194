"""The checks by name, each as a function and its arguments after the Context."""

from checks import (abi, alerts, api, chart, cli, examples, formats, metrics, python_names, sdks,
                    settings, stored)

NAMES = {f"names/{function.__name__}": (function,) for function in (
    cli.cli, api.api, sdks.typescript, metrics.metrics, sdks.go, settings.settings, abi.abi,
    python_names.python, sdks.lua, alerts.alerts, chart.chart)}
EXAMPLES = {f"examples/{group}": (examples.examples, group) for group in examples.GROUPS}
CHECKS = {"data": (stored.data,), "formats": (formats.formats,), **NAMES, **EXAMPLES}
