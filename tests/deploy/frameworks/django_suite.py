"""Django's own tests of caches, on the backend of BACKEND. Put among them by test_suites.py."""

import os

from cache.tests import BaseCacheTests, caches_setting_for_tests
from django.core.cache import cache
from django.test import TestCase, override_settings
from django.utils.module_loading import import_string


@override_settings(CACHES=caches_setting_for_tests(
    BACKEND=os.environ["BACKEND"], LOCATION=os.environ["LOCATION"],
    exclude={"cull", "zero_cull"}))
class SharedCacheTests(BaseCacheTests, TestCase):
    incr_decr_type_error = import_string(os.environ["TYPE_ERROR"])

    def tearDown(self):
        super().tearDown()
        cache.clear()
