"""The scenarios, which are whole programs instead of probes in a situation, and their engines."""

import client_scenarios
import server_scenarios

BOTH = "embedded", "redis"

SCENARIOS = {
    "quiet-topic": (server_scenarios.quiet_topic, ("redis",)),
    "old-id": (server_scenarios.old_id, ("redis-cluster",)),
    "set-names": (server_scenarios.set_names, BOTH),
    "sets-beside-cache": (server_scenarios.sets_beside_cache, BOTH),
    "slow-follower": (server_scenarios.slow_follower, ("embedded",)),
    "nginx-reload": (client_scenarios.nginx_reload, ("embedded",)),
    "lua-sigterm": (client_scenarios.lua_sigterm, ("embedded",)),
    "silent-failures": (client_scenarios.silent_failures, ("embedded",)),
}
