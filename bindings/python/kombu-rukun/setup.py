"""Adds the modules beside the package, for which pyproject.toml has no patterns."""

import pathlib

from setuptools import setup  # type: ignore[import]

setup(py_modules=sorted(path.stem for path in pathlib.Path().glob("kombu_rukun_*.py")))
