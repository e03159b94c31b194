"""What typing has not in every version of Python that this package runs on."""

import sys
from typing import TypeVar

if sys.version_info >= (3, 10):
    from typing import ParamSpec
else:
    ParamSpec = TypeVar  # annotations are not evaluated

__all__ = ["ParamSpec"]
