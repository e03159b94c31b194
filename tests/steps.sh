# The steps of `./dev test`, read by `dev`. tests/runner schedules them and reports the results.

tsan=$root/build/test-tsan
clang=$root/build/test-clang
arm64=$root/build/test-arm64
# The Python tests mostly wait for nodes, so more of them run at once than there are CPUs.
workers=${RUKUN_TEST_WORKERS:-$((jobs < 4 ? 3 * jobs : 12))}
fewer_workers=$(((2 * workers + 2) / 3)) # for tests that put their nodes under load
scale=${RUKUN_TEST_SCALE:-1}
# The tests of one file share a cluster, so they go to one worker. Steps with long tests use
# `loadgroup`, which spreads them.
dist=loadfile
drivers=$build/tests/conformance-drivers
reports=${RUKUN_TEST_REPORTS:-$log}

# What a sanitizer finds ends the process, so that no test passes over it.
export ASAN_OPTIONS=${ASAN_OPTIONS:-strict_string_checks=1:detect_stack_use_after_return=1:check_initialization_order=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1:suppressions=$root/tests/tsan.supp}

# Name, time limit in seconds, tier, lane, and the steps that must pass first. Each lane runs one
# step at a time. The back lane has the lowest CPU priority, so its steps must not depend on timing.
# A step needs only builds, never another test, so each one can run alone.
steps() {
    local limit=$((1200 * scale))
    cat <<EOT
build          1800 default front
drivers        600  default front build
unit           900  default front build
symbols        600  default back  build
simulation     1800 default back  build
cluster        900  default front build
bindings       900  default front build
conformance    900  default front drivers
cli            600  default front build
sqs            600  default front build
redis          900  default front build
engines        900  default front drivers
build-clang    2400 full    back
build-tsan     1800 full    back
build-releases 1800 full    back
check          1800 full    back
inventory      1800 full    back  build
simulationfull 1800 full    back  build
rules          600  full    front
docs           900  full    front
build-bench    900  full    front build
conformancefull 900 full    front drivers
extended       2400 full    front drivers build-bench
sdks           1200 full    front build
released       900  full    front build
clang          1800 full    front build-clang
tsan           900  full    front build-tsan
sanitized      1200 full    front build build-clang build-tsan
upgrades       1500 full    front build build-releases
build-profile  $limit all back
build-dist     $limit all back  build-profile
build-arm64    $limit all back
mutants        $limit all back
planted        $limit all back
long           $limit all back  build
clangall       $limit all front build-clang
soak           $limit all front build
slow           $limit all front build
redis-limits   $limit all front build build-bench
slow-cluster   $limit all front build build-bench
million-sets   $limit all front build
cluster-redis  $limit all front build build-bench
allengines     $limit all front drivers
failovers      $limit all front build
sdksall        $limit all front build
conformanceall $limit all front drivers
sqsall         $limit all front build
sqsclients     $limit all front build
upgradesall    $limit all front build
raft-traces    $limit all front build
releasedall    $limit all front build
frameworks     $limit all front build
celery         $limit all front build
kubernetes     $limit all front build
docker         $limit all front build
arm64          $limit all front build build-arm64
packages       $limit all front build build-dist
debian12       $limit all front build build-dist
debian13       $limit all front build build-dist
fuzz           $limit all front build-clang
placement      $limit all front build
EOT
}

new_report() { mktemp --suffix .xml -p "$reports"; }

run_ctest() {
    local folder=$1
    shift
    ctest --test-dir "$folder" -j "$jobs" --output-on-failure --no-tests=error \
        --output-junit "$(new_report)" "$@"
}

# Status 5 means that no test was selected, which the runner learns from the report.
run_pytest() (
    eval "$(print_env)"
    export RUKUN_TEST_BUILT_DRIVERS=$drivers
    unset PYTHONDONTWRITEBYTECODE # Or each worker compiles every test file again.
    "$python" -m pytest -q -rfE -n "$workers" --dist "$dist" --max-worker-restart 0 \
        --junitxml "$(new_report)" "$@" || (($? == 5))
)

# variant LABEL COMMAND ...: one of several runs in a step. A failure does not stop the others.
failed_variants=()
variant() {
    printf -- '-- %s\n' "$1"
    "${@:2}" || failed_variants+=("$1")
}

# run_on ENGINE[+tls] [ARGUMENT ...]: a variant that runs pytest on an engine of
# tests/harness/stores.py. With +tls, the conformance and SQS tests use TLS and tokens.
run_on() {
    local is_secure=
    [[ $1 != *+tls ]] || is_secure=1
    RUKUN_TEST_ENGINE=${1%+tls} RUKUN_TEST_SECURE=$is_secure variant "$1: $2" run_pytest "${@:2}"
}

# ---- ./dev test --------------------------------------------------------------------------

default='not slow and not full'
# Only --all adds OpenResty.
default_drivers=c,python,go,typescript
full_drivers=asyncio,lua
# The longest unit tests. `extended` runs them, and only `clangall` runs them under sanitizers.
minutes='^(sim_soak|sim_replay|storage_wal_crash_test|test_host_(member_order|starving|soak|soak_store|power)'
minutes+='|test_host_(members|restore|snapshots|placement|transfers|backlog_backup|backlog_power)'
minutes+='|test_host_(majority|keeper|fetch_catch_up)'
minutes+='|test_redis_queue_(rules|twin)|test_raft_random'
minutes+='|test_state_(backlog_memory|fences|gone|dedup|dedup_life|sweeps|schedules))$'
not_unit='long|bench|fuzz|sim|generative|traces'

step_build() {
    configure_product
    compile "$build"
}

step_drivers() {
    rm -rf "$drivers"
    RUKUN_BUILD=$build RUKUN_TEST_DRIVERS=$default_drivers,$full_drivers \
        env -C tests "$python" -m harness.conformance "$drivers"
}

step_unit() { run_ctest "$build" -LE "$not_unit" -E "$minutes"; }
step_symbols() { "$python" -B tests/check/symbols.py "$build"; }
step_simulation() { run_ctest "$build" -L 'sim|generative' -LE full; }
step_cluster() { run_pytest tests/cluster -m "$default"; }
step_bindings() { run_pytest tests/bindings -m "$default"; }
step_cli() { run_pytest tests/cli -m "$default"; }
step_sqs() { run_pytest tests/sqs -m "$default"; }
step_redis() { run_pytest tests/redis -m "$default"; }

step_conformance() {
    RUKUN_TEST_DRIVERS=$default_drivers run_pytest tests/conformance -m "$default"
}

# A sample of each feature's tests, for Redis. The step `cluster-redis` runs all the others.
feature_suites=(
    tests/cluster/test_{api,api_calls,lost_locks,promises,digest,metrics,event_stream}.py
    tests/cluster/test_{quotas,several_topics,abandoned_consumes,fairness,fan_out,schedules}.py
    tests/cluster/test_{rate_limiter,drop,rights,isolation,tokens_in_use,full_redis}.py
    tests/cluster/test_{openapi,trace,readable_messages,role_changes,slow_fills,job_controls}.py
    tests/cluster/test_{cluster_document,dead_letters,diagnosis,job_permissions,near}.py
    tests/cluster/test_job_{sets,sets_operations,endings,history}.py
    tests/bindings/test_smoke.py)
basic_conformance=(tests/conformance/test_{locks,queues,caches,late_grants}.py -m 'not slow')
basic_sqs=(tests/sqs -m 'not slow'
    -k 'test_guide or restart_of_all or (json and (test_messages or test_queues))')

# run_features ENGINE MARKERS
run_features() {
    RUKUN_READS=1000 run_on "$1" "${feature_suites[@]}" -m "$2" \
        --deselect tests/bindings/test_smoke.py::test_c_leaks_nothing
}

step_engines() {
    export RUKUN_TEST_DRIVERS=$default_drivers
    run_features redis "$default"
    workers=3 dist=loadgroup run_on redis "${basic_conformance[@]}"
    run_on redis "${basic_sqs[@]}"
}

# ---- ./dev test --full -------------------------------------------------------------------

step_build-bench() { compile "$build" tests/bench/all; }
step_simulationfull() { run_ctest "$build" -L full; }
step_check() { cmd_check; }
step_docs() { workers=0 run_pytest tests/docs; }
step_rules() { run_pytest tests/check; }
step_sdks() { run_pytest tests/sdk -m 'not slow'; }
step_released() { tests/released/run "$build"; }
step_build-releases() { tests/released/upgrades "$build" --build-only; }
step_upgrades() { tests/released/upgrades "$build"; }

# Prints each run of pytest and ctest instead of starting it. A step that calls a run_ function
# must therefore do nothing else.
list_runs() (
    run_ctest() { (IFS=$'\t' && printf 'ctest\t%s\n' "$*"); }
    run_pytest() {
        (IFS=$'\t' && printf 'pytest\t%s\t%s\t%s\n' "$RUKUN_TEST_ENGINE" "$RUKUN_TEST_DRIVERS" "$*")
    }
    variant() { "${@:2}"; }
    fetch_traces() { :; }
    RUKUN_TEST_ENGINE=embedded RUKUN_TEST_DRIVERS=
    for name in $(steps | awk '{print $1}'); do
        [[ $(declare -f "step_$name") != *' run_'* ]] || ("step_$name")
    done
)

step_inventory() {
    eval "$(print_env)"
    unset PYTHONDONTWRITEBYTECODE
    list_runs | PYTHONPATH=$root/tests:$PYTHONPATH "$python" tests/check/inventory.py
}

step_conformancefull() {
    export RUKUN_TEST_DRIVERS=$full_drivers
    run_on embedded tests/conformance -m "$default"
    workers=3 dist=loadgroup run_on redis "${basic_conformance[@]}"
}

# The tests that are marked `full`, and the longest unit tests.
step_extended() {
    local directory workers=$fewer_workers
    export RUKUN_TEST_DRIVERS=$default_drivers,$full_drivers
    for directory in $(grep -rl --include='test_*.py' 'mark\.full' tests | cut -d/ -f2 | sort -u); do
        variant "$directory" run_pytest "tests/$directory" -m 'full and not slow'
    done
    variant unit run_ctest "$build" -LE "$not_unit" -R "$minutes"
    run_features redis 'full and not slow'
}

# The fuzzer's build has ASan and UBSan, and shows clang's warnings.
step_build-clang() {
    configure "$clang" clang-14 -DRK_FUZZ=ON -DRK_BINDINGS=OFF
    compile "$clang"
}

step_clang() { run_ctest "$clang" -LE 'long|bench|traces' -E "$minutes"; }

step_build-tsan() {
    configure "$tsan" gcc -DRK_SANITIZE=thread -DRK_BINDINGS=OFF
    compile "$tsan" threaded
}

step_tsan() { run_ctest "$tsan" -L threads; }

# run_sanitized BUILD FOLDER: its tests marked `sanitize`, against nodes of that build.
run_sanitized() {
    build=$1 rukund=$1/server/rukund/rukund tool_dir=$1/clients/cli workers=$jobs \
        run_pytest "$2" -m sanitize
}

# The Redis client has one thread, so TSan has nothing to find in it.
step_sanitized() {
    variant 'Redis with ASan' run_sanitized "$clang" tests/redis
    variant 'cluster with ASan' run_sanitized "$clang" tests/cluster
    variant 'cluster with TSan' run_sanitized "$tsan" tests/cluster
}

# ---- ./dev test --all --------------------------------------------------------------------

step_mutants() { tests/sim/mutants; }
step_planted() { tests/sim/mutants --slow; }
step_long() { run_ctest "$build" -L long; }
# The simulated days of `sim_soak` take too long under ASan, and use the same code as `sim`.
step_clangall() { run_ctest "$clang" -R "$minutes" -E sim_soak; }
step_sdksall() { workers=2 dist=loadgroup run_pytest tests/sdk -m slow; }
step_kubernetes() { workers=0 run_pytest tests/kubernetes; }
step_docker() { workers=0 run_pytest tests/docker; }

step_build-profile() { cmd_release profile; }
step_build-dist() { RUKUN_PROFILE=$root/build/profile cmd_release; }
step_packages() { workers=2 run_pytest tests/packages -k 'not bookworm and not trixie'; }
step_debian12() { workers=0 run_pytest tests/packages -k bookworm; }
step_debian13() { workers=0 run_pytest tests/packages -k trixie; }

step_build-arm64() {
    tests/platforms/sysroot build/sysroot-arm64
    configure "$arm64" aarch64-linux-gnu-gcc --toolchain "$root/cmake/arm64.cmake" \
        -DRK_BINDINGS=OFF -DRK_LTO=OFF -DCMAKE_C_FLAGS_RELWITHDEBINFO=-O1
    compile "$arm64"
}

# Under qemu-user. Emulation is slow, so the longest unit tests are left out.
step_arm64() {
    variant unit run_ctest "$arm64" -LE "$not_unit" -E "$minutes"
    workers=0 variant cluster run_pytest tests/platforms/test_arm64.py
}

frameworks=${RUKUN_FRAMEWORKS_DIR:-$root/build/frameworks}
celery_suite=tests/frameworks/test_suites.py::test_celery
step_celery() { RUKUN_FRAMEWORKS_DIR=$frameworks dist=loadgroup run_pytest "$celery_suite"; }

step_frameworks() {
    RUKUN_FRAMEWORKS_DIR=$frameworks run_pytest tests/frameworks --deselect "$celery_suite"
}

fetch_traces() {
    [[ -n ${RUKUN_CONFORMANCE_DIR:-} || -d build/conformance/etcd-raft ]] || tests/script/fetch || true
}

step_upgradesall() { tests/released/upgrades "$build" --all; }

# If the download fails, the test is skipped, and a step that runs no test fails in CI.
step_raft-traces() {
    fetch_traces
    run_ctest "$build" -L traces -V
}

step_releasedall() {
    RUKUN_FRAMEWORKS_DIR=$frameworks tests/released/suites "$build" --changed --jobs "$workers"
}

# Leaders spread only if the machine has idle CPUs, so this test runs alone and last.
placement_test=tests/cluster/test_placement.py
step_placement() { workers=0 run_pytest "$placement_test" -m slow; }

soak_suites=(tests/cluster/test_{overload,backlog,memory,full_cluster}.py)
step_soak() { workers=$fewer_workers dist=loadgroup run_pytest "${soak_suites[@]}" -m slow; }

limits_suites=(tests/redis/test_{memory_bound,resizing,shard_faults}.py)
step_redis-limits() {
    workers=$fewer_workers dist=loadgroup run_pytest "${limits_suites[@]}" -m slow
}

step_slow() {
    local directory workers=$fewer_workers
    for directory in redis cli bindings; do
        dist=loadgroup variant "$directory" run_pytest "tests/$directory" -m slow \
            "${limits_suites[@]/#/--ignore=}"
    done
}

sets_suite=tests/cluster/test_job_set_memory.py
step_million-sets() {
    workers=2 dist=loadgroup run_on embedded "$sets_suite"
    workers=2 dist=loadgroup run_on redis "$sets_suite"
}

step_slow-cluster() {
    local workers=$fewer_workers
    dist=loadgroup run_pytest tests/cluster -m slow --ignore "$placement_test" --ignore "$sets_suite" \
        "${soak_suites[@]/#/--ignore=}"
}

step_cluster-redis() {
    run_on redis tests/cluster -m 'not slow' "${feature_suites[@]/#/--ignore=}"
    dist=loadgroup run_on redis tests/cluster -m slow --ignore "$sets_suite"
}

# A Cluster restricts which keys a script can use, so it gets every feature. The other deployments
# differ only in how nodes connect and wait, and each gets one protocol beside the API tests.
step_allengines() {
    local api=(tests/cluster/test_{api,api_errors,full_redis}.py tests/bindings/test_python_cluster.py)
    run_features redis-cluster 'not slow'
    run_on redis-cluster "${basic_conformance[@]}"
    run_on redis-sentinel "${api[@]}"
    run_on redis-sentinel "${basic_conformance[@]}"
    run_on redis-tls "${api[@]}"
    run_on redis-everysec "${basic_sqs[@]}"
}

# The fault tests, while a Sentinel group fails over or the slots of a Cluster move.
step_failovers() {
    local engine
    for engine in redis-sentinel redis-cluster; do
        RUKUN_TEST_FAULTS=1 RUKUN_READS=1000 run_on "$engine" \
            tests/cluster/test_{fan_out_faults,limits_faults,lost_locks,promises,client,digest}.py
    done
}

# With the runs of --full, each scenario and each SDK meets both engines, and runs with and without
# TLS. One thread does the TLS handshakes of a worker's proxies, so the timeouts are doubled there.
step_conformanceall() {
    local workers=$fewer_workers
    dist=loadgroup run_on embedded tests/conformance -m slow
    RUKUN_TEST_DRIVERS=openresty run_on embedded tests/conformance -m 'not slow'
    export RUKUN_SLOW=${RUKUN_SLOW:-2}
    export RUKUN_TEST_OUTAGES=0,9,18,27,28,5,14,23 # each fault, duration and connection
    run_on redis+tls tests/conformance --ignore tests/conformance/test_planted_bugs.py
    run_on embedded+tls tests/conformance -m embedded
}

step_sqsall() {
    local own=(tests/sqs --ignore tests/sqs/external)
    run_on embedded "${own[@]}" -m slow
    run_on redis "${own[@]}"
    run_on redis-cluster+tls "${own[@]}" -m 'not slow'
    run_on embedded+tls "${basic_sqs[@]}"
}

step_sqsclients() {
    workers=0 run_on embedded tests/sqs/external
    workers=0 run_on redis tests/sqs/external
}

# Failing inputs are kept in build/test-clang/tests/fuzz/found.
step_fuzz() {
    tests/fuzz/run --build "$clang/tests/fuzz" --seconds $((10 * scale)) --jobs "$jobs"
}

# ---- commands ----------------------------------------------------------------------------

tier_of() { steps | awk -v name="$1" '$1 == name {print $3}'; }

# On a shared disk, one test's sync waits for what compilers and other tests have written, which can
# cause an election. These steps use the disk all the same, to test it or for its space.
disk_steps='^(soak|slow|redis-limits|slow-cluster|kubernetes)$'
keep_data_in_memory() {
    [[ ! -v RUKUN_TEST_DATA && -w /dev/shm ]] || return 0
    (($(df -Pm /dev/shm | awk 'NR == 2 {print $4}') >= 512 * workers)) || return 0
    RUKUN_TEST_DATA=$(mktemp -d /dev/shm/rukun-XXXXXX)
    export RUKUN_TEST_DATA
    trap 'rm -rf "$RUKUN_TEST_DATA"' EXIT
    chmod 755 "$RUKUN_TEST_DATA"
}

run_step() {
    [[ $1 =~ $disk_steps || -n ${RUKUN_KEEP:-} ]] || keep_data_in_memory
    "step_$1"
    ((${#failed_variants[@]} == 0)) || die "failed:$(printf ' "%s"' "${failed_variants[@]}")"
}

cmd_test() {
    local tier=default options=() sections=(build run test) step_tier
    [[ $scale =~ ^[1-9][0-9]{0,3}$ ]] ||
        die "test: RUKUN_TEST_SCALE must be a whole number from 1 to 9999, not $scale"
    while (($#)); do
        case $1 in
        --full)
            [[ $tier == all ]] || tier=full
            sections+=(test-full docs)
            ;;
        --all) tier=all options+=(--resume) sections+=(test-full docs test-all release) ;;
        --resume) options+=(--resume) ;;
        -*) die "test: unknown option $1; see ./dev help" ;;
        *)
            step_tier=$(tier_of "$1")
            [[ -n $step_tier ]] ||
                die "test: unknown step $1; the steps are: $(steps | awk '{print $1}' | paste -sd' ')"
            [[ $step_tier == default ]] || sections+=(test-full docs)
            [[ $step_tier != all ]] || sections+=(test-all release)
            options+=("$1")
            ;;
        esac
        shift
    done
    need_packages "${sections[@]}"
    mkdir -p "$log"
    exec env -C tests "$python" -B -m runner --tier "$tier" "${options[@]}" < <(steps)
}
