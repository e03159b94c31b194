"""The tests of a release that `suites` does not require to pass. suite_layout.py defines the paths.

A test that fails because a user's program would break does not belong here. Fix the product."""

#: For every release.
NOT_RUN = {
    "bindings/test_install.py": "tests the packaging of its own source tree",
    "bindings/test_wheel.py": "tests the packaging of its own source tree",
    "sdk/test_generated_types.py": "compares generated files with its own OpenAPI document",
    "conformance/test_planted_bugs.py": "tests the conformance suite by patching the SDK",
    "frameworks/test_cronsim.py": "tests the server's cron library, not an SDK",
    "frameworks/test_soak.py": "too long; the current suite runs it",
    "frameworks/test_suites.py::test_celery": "too long; the current suite runs Celery's tests",
}

# The test reads the request that the SDK sends. Nodes of every release accept both forms.
BATCHED_EXTEND = ("bindings/test_python_queue.py",
                  '{fields["id"] for fields in node.asked("queue.extend")}',
                  '{id for fields in node.asked("queue.extend") for id in fields["ids"]}')

# The fake node is meant to be silent, but responds to cluster.info, which clients now send.
SILENT_NODE = ("bindings/test_silence.py", ": SILENCE}\n", """: SILENCE}
    answer = node.answer
    node.answer = lambda name, fields: SILENCE if name == "cluster.info" else answer(name, fields)
""")

DROPPED_LOCK = ("the releases contradict each other: 0.2.0 keeps a lock whose object was dropped, "
                "and the SDK now warns about it")
LOST_GRANT = "a wrong result: the acquisition returned a lock that was already lost, and now fails"
CONNECTOR = "patches the private code that opened a lazy client; opening no longer blocks"
DROPPED_LUA_LOCK = ("bindings/test_lua_layer.py", ' and released.count("forgotten") == 1', "")

# Nodes now limit the messages in flight, so the test fills their memory with cache entries.
CACHE_BALLAST = [("frameworks/transport_recovery.py", old, new) for old, new in (
    ("queue.publish(os.urandom(size))", "queue.put(os.urandom(8).hex(), os.urandom(size))"),
    ('{"topic": queue.topic, "visibility_ms": 600000}', '{"topic": "backlog"}'),
    ('fill_memory(place.client.queue("backlog"),', """ballast = place.client.cache("ballast")
        ballast.configure(policy="none", bytes_max=128 << 20)
        fill_memory(ballast,"""),
    # As in the test of e5ec8546: a node can free some memory seconds after it became full.
    ("                send()\n", """                for _ in range(3):
                    send()
                    fill_memory(ballast, cluster["n1"])\n"""),
    ('shop.notes(1) == ["waiting"]', 'shop.notes(1)[0] == "waiting"'))]

# tests/support/pins has one version of each package, and openapi-python-client rejects the newer one.
PINNED_HTTPX = ("frameworks/test_web.py", "httpx==0.29.0", "httpx==0.28.1")

# An asyncio worker has one long poll instead of one per slot. Only the number of polls that the
# tests wait for changes, and no assertion.
ONE_POLL = [("bindings/test_sigterm.py", old, new) for old, new in (
    ('(16, "asyncio', '(3, "asyncio'),
    ('polls = 8 if "async" in script else 1', "polls = 1"),
    ('"queue.consume", 8)', '"queue.consume")'))]

# The test compares two source files. The bindings set this new option themselves.
OWN_OPTION = ("bindings/test_python_layer.py", '"values", "mode"}',
              '"values", "mode", "unconverted_cache_values"}')

# A wrong result: the SDKs rejected a valid msgpack extension. The new input is a truncated one.
EXTENSION = [("bindings/test_python_layer.py", r"\xc7\x01\x01a", r"\xc7\x02\x01a"),
             ("bindings/layer_json.lua", r"\xc7\1\1a", r"\xc7\2\1a")]

# A wrong result: short suspects let others run beside a crashing job, which made them dead letters.
# Only a suspect that ran for 8 s now admits two more.
LONG_SUSPECT = ("conformance/test_job_life.py", """(QUIET_SECONDS) is None
    finish(worker, first)
    finish(worker, *[started(worker) for _ in range(3)])
    stop(worker, *[started(worker) for _ in range(4)])
""", """(8.5) is None
    finish(worker, first)
    for _ in range(2):
        finish(worker, *[started(worker) for _ in range(3)])
    stop(worker, started(worker))
""")

# An addition: only a coroutine can have a timeout.
MEMOIZE_TIMEOUT = (
    "bindings/test_python_aio.py", "== parameters(member), name", """== parameters(member) + (
                name == "memoize") * [("timeout", inspect.Parameter.KEYWORD_ONLY, None)], name""")

#: (file, old text, new text). An edit keeps the rest of a test in force.
EDITS: dict[str, list[tuple[str, str, str]]] = {
    "3c74fb4": [
        *EXTENSION,
        BATCHED_EXTEND,
        DROPPED_LUA_LOCK,
        # The fake node accepts a field that the real nodes of this release reject.
        ("bindings/fake_node.py", "            return document\n", """            return document
        if operation == "cache.get" and "fill_token" in fields:
            raise Problem("invalid", 400, field="fill_token")\n"""),
        # A wrong result: Lua rounded 2^64 - 1 silently, and now reports an error.
        ("bindings/layer_json.lua", r'\xff\xff\xff\xff\xff\xff\xff\xff", 2.0 ^ 64',
         r'\x80\0\0\0\0\0\0\0", 2.0 ^ 63'),
    ],
    "bb09a4f": [
        *EXTENSION,
        OWN_OPTION,
        BATCHED_EXTEND,
        DROPPED_LUA_LOCK,
        SILENT_NODE,
        PINNED_HTTPX,
        # See DROPPED_LOCK.
        ("bindings/test_gevent.py", '"ended").acquire()', '"ended").acquire().release()'),
        # The releases share the frameworks' sources.
        ("frameworks/test_suites.py", ".mkdir()", ".mkdir(exist_ok=True)"),
        # Reworded messages.
        ("bindings/test_bounds.py", '0000 in one"', '0000"'),
        ("bindings/test_bounds.py", "deeper than 64 levels", "64 levels"),
        ("bindings/test_python_process.py", "of another process>", "in another process>"),
        ("bindings/test_tokens.py", "this token is not known", "invalid token"),
        ("bindings/test_tokens.py", "a token is needed", "authentication required"),
        ("bindings/test_tokens.py", " == ('forbidden: the token", ".startswith('forbidden: token"),
        ("bindings/test_values_everywhere.py", " is an integer above 64 bits", " is an integer"),
    ],
    "2f6f8116": [
        *EXTENSION,
        OWN_OPTION,
        *CACHE_BALLAST,
        *ONE_POLL,
        # Two workers that take turns would each see only one application.
        ("frameworks/test_uwsgi.py", '["first", "second"] * 3', '["first"] * 3 + ["second"] * 3'),
        # Another thread can write between the arguments of an unbuffered print.
        ("bindings/test_python_worker.py", '"started", job.data', '"started " + job.data'),
        # See LOST_GRANT.
        ("../clients/go/lock_test.go", "func TestALossThatOvertakes", "func aLossThatOvertakes"),
        SILENT_NODE,
        PINNED_HTTPX,
        # The test reads the requests. An endless wait no longer has a deadline to shorten it for.
        ("conformance/test_reconnecting.py", "waits[-1] <= waits[0] - 250", "len(waits) > 1"),
        # See CONNECTOR.
        ("bindings/test_python_lazy.py", "from rukun import connecting\n", ""),
        ("frameworks/django_project/cache_scenarios.py", "1 <= len(attempts)", "len(attempts)"),
    ],
    "e5ec8546": [*EXTENSION, OWN_OPTION, PINNED_HTTPX, *ONE_POLL, MEMOIZE_TIMEOUT],
    "b43979c4": [
        *EXTENSION,
        OWN_OPTION,
        MEMOIZE_TIMEOUT,
        # A wrong result: the retry of a hung attempt failed without running.
        ("bindings/test_python_scheduler.py", """    worker.now = 61
    assert advance(worker.scheduler.admit(retry)).request[0] == "queue_fail"\n""", ""),
        # A wrong result: a task that started after its commit and failed was a dead letter.
        ("frameworks/django_transactions.py", """    burst()
    assert [line["message"]["id"] for line in queue.peek(dead=True)] == [early.id]\n""", """    burst()
    assert require.get_result(early.id).status == "FAILED" and not queue.peek(dead=True)\n"""),
    ],
    "39b9cda1": [
        *EXTENSION,
        LONG_SUSPECT,
        MEMOIZE_TIMEOUT,
        # The client now reconnects with a new token by itself, which can end before the next poll.
        ("bindings/test_lua_connection.py", "while client:connection().state",
         "while count == 1 and client:connection().state"),
        # get_many no longer limits the number of keys.
        ("bindings/test_values_everywhere.py", "[*keys, 'more']", "[*keys, '']"),
    ],
    "e1be994d": [
        LONG_SUSPECT,
        MEMOIZE_TIMEOUT,
        # A wrong result: cachelib's -1 means no expiry, but the entry was deleted.
        ("frameworks/backends_flask.py", 'set("t", 1, -1)', 'set("t", 1, -2)'),
        # Additions: these strategies now work, and an option for Redis only causes a warning.
        ("frameworks/backends_flask.py",
         'with pytest.raises(NotImplementedError, match="RukunStorage")', "if True"),
        ("frameworks/backends_flask.py",
         'with pytest.raises(limits.errors.ConfigurationError, match="max_connections")',
         "if True"),
    ],
}

#: Helpers that a later release only added to. They count as equal when tests are compared.
EXTENDED = {
    "bb09a4f": {"frameworks/conftest.py": "e5ec8546"},
    "2f6f8116": {
        "frameworks/conftest.py": "e5ec8546",  # One more package.
        "frameworks/transport_support.py": "e5ec8546",  # A task that crashes its worker.
    },
}

#: These run, and must fail.
EXPECTED_FAILURES: dict[str, dict[str, str]] = {
    "3c74fb4": {
        "bindings/test_python_layer.py::test_every_option_of_the_header_is_in_a_table":
            "compares two source files, and does not know reserved struct members",
        "bindings/test_python_layer.py::test_a_forgotten_lock_is_released": DROPPED_LOCK,
    },
    "bb09a4f": {
        "bindings/test_python_layer.py::test_a_forgotten_lock_is_released": DROPPED_LOCK,
        "bindings/test_python_aio.py::test_a_lock_that_nobody_has_any_more_is_released": DROPPED_LOCK,
        "bindings/test_python_lost.py::test_a_loss_before_the_answer": LOST_GRANT,
    },
    "2f6f8116": {
        "bindings/test_python_lost.py::test_a_loss_before_the_answer": LOST_GRANT,
        "bindings/test_safe_time.py::test_a_grant_with_a_release_in_flight_is_not_safe": LOST_GRANT,
        "bindings/test_python_lazy.py::test_threads_share_a_failure": CONNECTOR,
        "bindings/test_python_lazy.py::test_a_waiter_keeps_its_deadline_and_close_ends_the_attempt":
            CONNECTOR,
    },
    "e5ec8546": {},
    "b43979c4": {},
    "39b9cda1": {
        "bindings/test_lua_connection.py::test_a_write_that_a_revocation_cuts_off_is_not_sent_twice":
            "expects unknown_outcome; the write is now repeated under its request ID, and succeeds",
    },
    "e1be994d": {},
}
