# The steps of `./dev test`, read by `dev`. tests/runner schedules them and reports the results.

tsan=$root/build/test-tsan
clang=$root/build/test-clang
# The Python tests mostly wait for nodes, so more of them run at once than there are CPUs.
workers=${RUKUN_TEST_WORKERS:-$((jobs < 6 ? 2 * jobs : 12))}
scale=${RUKUN_TEST_SCALE:-1}
reports=${RUKUN_TEST_REPORTS:-$log}

# What a sanitizer finds ends the process, so that no test passes over it.
export ASAN_OPTIONS=${ASAN_OPTIONS:-strict_string_checks=1:detect_stack_use_after_return=1:check_initialization_order=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1:suppressions=$root/tests/tsan.supp}

# Name, time limit in seconds, tier, lane, and the steps that must pass first. Each lane runs one
# step at a time. The back lane has the lowest CPU priority, so its steps must not depend on timing.
steps() {
    cat <<EOT
build          1800 default front
unit           900  default front build
symbols        60   default back  build
simulation     900  default back  build
cluster        900  default front build
bindings       900  default front build
conformance    900  default front build
cli            600  default front build
sqs            600  default front build
redis          900  default front build
engines        900  default front build
build-clang    2400 full    back
build-tsan     900  full    back
build-releases 1800 full    back
mutants        1200 full    back
check          1800 full    back
rules          600  full    front
extended       2400 full    front build
sdks           1200 full    front build
released       900  full    front build
clang          1800 full    front build-clang
tsan           900  full    front build-tsan
sanitized      1200 full    front build build-clang build-tsan
upgrades       1500 full    front build build-releases
planted        3600 all     back
long           $((3600 * scale)) all back  build
clangall       1800 all     front build-clang
soak           $((3600 * scale)) all front build
slow           $((3600 * scale)) all front build
allengines     $((3600 * scale)) all front build
sdksall        $((1800 * scale)) all front build
conformanceall 3600 all     front build
sqsall         3600 all     front build
sqsclients     3600 all     front build
releasedall    3600 all     front build
frameworks     $((3600 * scale)) all front build
kubernetes     3600 all     front build
docker         1800 all     front build
arm64          3600 all     front build
packages       5400 all     front build
fuzz           $((1800 * scale)) all front build-clang
placement      900  all     front build
EOT
}

new_report() { mktemp --suffix .xml -p "$reports"; }

run_ctest() {
    local folder=$1
    shift
    ctest --test-dir "$folder" -j "$jobs" --output-on-failure --no-tests=error \
        --output-junit "$(new_report)" "$@"
}

# The tests of one file share a cluster, so they go to one worker. Status 5 means that no test was
# selected, which the runner learns from the report.
run_pytest() (
    eval "$(print_env)"
    "$python" -B -m pytest -q -rfE -n "$workers" --dist loadfile --max-worker-restart 0 \
        --junitxml "$(new_report)" "$@" || (($? == 5))
)

# variant LABEL COMMAND ...: one of several runs in a step. A failure does not stop the others.
failed_variants=()
variant() {
    printf -- '-- %s\n' "$1"
    "${@:2}" || failed_variants+=("$1")
}

# ---- ./dev test --------------------------------------------------------------------------

default='not slow and not full'
# OpenResty needs the packages of --all.
default_drivers=c,python,asyncio,lua,go,typescript
# The longest unit tests. `extended` runs them, and only `clangall` runs them under sanitizers.
minutes='^(sim_soak|sim_replay|storage_wal_crash_test|test_host_(member_order|starving|soak|soak_store|power)'
minutes+='|test_host_(members|restore|snapshots|placement|transfers|backlog_backup|backlog_power)'
minutes+='|test_redis_queue_(rules|twin)|test_raft_random'
minutes+='|test_state_(backlog_memory|fences|gone|dedup|dedup_life|sweeps|schedules))$'
not_unit='long|bench|fuzz|sim|generative'

step_build() {
    configure "$build" gcc -DRK_BINDINGS=ON
    compile "$build"
}

step_unit() { run_ctest "$build" -LE "$not_unit" -E "$minutes"; }
step_symbols() { "$python" -B tests/check/symbols.py "$build"; }
step_simulation() { run_ctest "$build" -L 'sim|generative'; }
step_cluster() { run_pytest tests/cluster -m "$default"; }
step_bindings() { run_pytest tests/bindings -m "$default"; }
step_cli() { run_pytest tests/cli -m "$default"; }
step_sqs() { run_pytest tests/sqs -m "$default"; }
step_redis() { run_pytest tests/redis -m "$default"; }

step_conformance() {
    RUKUN_TEST_DRIVERS=$default_drivers run_pytest tests/conformance -m "$default"
}

# The tests of each feature that `engines` repeats on Redis.
feature_suites=(
    tests/cluster/test_{api,api_calls,lost_locks,promises,digest,metrics,event_stream}.py
    tests/cluster/test_{quotas,several_topics,abandoned_consumes,fairness,fan_out,schedules}.py
    tests/cluster/test_{rate_limiter,drop,rights,isolation,tokens_in_use,full_redis}.py
    tests/cluster/test_{openapi,trace,readable_messages,role_changes,slow_fills,job_controls}.py
    tests/cluster/test_cluster_document.py tests/bindings/test_smoke.py)
basic_conformance=(tests/conformance/test_{locks,queues,caches,late_grants}.py)

# run_on_redis MARKERS
run_on_redis() {
    RUKUN_TEST_ENGINE=redis RUKUN_READS=1000 run_pytest "${feature_suites[@]}" -m "$1" \
        --deselect tests/bindings/test_smoke.py::test_c_leaks_nothing
}

step_engines() {
    export RUKUN_TEST_ENGINE=redis RUKUN_TEST_DRIVERS=$default_drivers
    variant features run_on_redis "$default"
    workers=2 variant SDKs run_pytest "${basic_conformance[@]}" -m 'not slow'
    variant SQS run_pytest tests/sqs -m 'not slow' \
        -k 'test_guide or restart_of_all or (json and (test_messages or test_queues))'
}

# ---- ./dev test --full -------------------------------------------------------------------

step_check() { cmd_check; }
step_rules() { run_pytest tests/check; }
step_sdks() { run_pytest tests/sdk -m 'not slow'; }
step_mutants() { tests/sim/mutants; }
step_released() { tests/released/run "$build"; }
step_build-releases() { tests/released/upgrades "$build" --build-only; }
step_upgrades() { tests/released/upgrades "$build"; }

# The tests that are marked `full`, and the longest unit tests.
step_extended() {
    local directory
    export RUKUN_TEST_DRIVERS=$default_drivers
    for directory in $(grep -rl --include='test_*.py' 'mark\.full' tests | cut -d/ -f2 | sort -u); do
        variant "$directory" run_pytest "tests/$directory" -m 'full and not slow'
    done
    variant unit run_ctest "$build" -LE "$not_unit" -R "$minutes"
    variant 'features on Redis' run_on_redis 'full and not slow'
}

# The fuzzer's build has ASan and UBSan, and shows clang's warnings.
step_build-clang() {
    configure "$clang" clang-14 -DRK_FUZZ=ON -DRK_BINDINGS=OFF
    compile "$clang"
}

step_clang() { run_ctest "$clang" -LE 'long|bench' -E "$minutes"; }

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

redis_kinds=(redis redis-everysec redis-tls redis-sentinel redis-cluster) # tests/harness/stores.py

step_planted() { tests/sim/mutants --all; }
step_long() { run_ctest "$build" -L long; }
step_clangall() { run_ctest "$clang" -R "$minutes"; }
step_sdksall() { workers=2 run_pytest tests/sdk -m slow; }
step_releasedall() { tests/released/suites "$build"; }
step_kubernetes() { workers=0 run_pytest tests/kubernetes; }
step_docker() { workers=0 run_pytest tests/docker; }
step_packages() { cmd_release; workers=0 run_pytest tests/packages; }

# Under qemu-user. Emulation is slow, so the longest unit tests are left out.
step_arm64() {
    local arm64=$root/build/test-arm64
    tests/platforms/sysroot build/sysroot-arm64
    configure "$arm64" aarch64-linux-gnu-gcc --toolchain "$root/cmake/arm64.cmake" \
        -DRK_BINDINGS=OFF -DRK_LTO=OFF -DCMAKE_C_FLAGS_RELWITHDEBINFO=-O1
    compile "$arm64"
    variant unit run_ctest "$arm64" -LE "$not_unit" -E "$minutes"
    workers=0 variant cluster run_pytest tests/platforms/test_arm64.py
}

step_frameworks() {
    RUKUN_FRAMEWORKS_DIR=${RUKUN_FRAMEWORKS_DIR:-$root/build/frameworks} run_pytest tests/frameworks
}

# Leaders spread only if the machine has idle CPUs, so this test runs alone and last.
placement_test=tests/cluster/test_placement.py
step_placement() { workers=0 run_pytest "$placement_test" -m slow; }

# Each of these files takes more than ten minutes, so they start together.
soak_suites=(tests/cluster/test_{overload,backlog,memory,full_cluster}.py)
step_soak() { run_pytest "${soak_suites[@]}" -m slow; }

step_slow() {
    local directory
    for directory in cluster redis cli bindings; do
        variant "$directory" run_pytest "tests/$directory" -m slow --ignore "$placement_test" \
            "${soak_suites[@]/#/--ignore=}"
    done
}

# Meanwhile, a Sentinel group fails over, and the slots of a Cluster move.
step_allengines() {
    local kind
    export RUKUN_TEST_DRIVERS=$default_drivers
    for kind in "${redis_kinds[@]}"; do
        export RUKUN_TEST_ENGINE=$kind
        RUKUN_TEST_FAULTS=1 variant "$kind" run_pytest \
            tests/cluster/test_{fan_out_faults,limits_faults,fan_out,fairness}.py \
            tests/cluster/test_{api,api_calls,api_errors,lost_locks,promises,client,digest}.py \
            tests/bindings/test_{smoke,python_cluster}.py
        workers=2 variant "SDKs on $kind" run_pytest "${basic_conformance[@]}" -m 'not slow'
    done
}

# Every scenario with every driver: on both engines, with and without TLS and tokens. One thread
# does the TLS handshakes of a worker's proxies, so the timeouts are doubled there.
step_conformanceall() {
    local kind
    for kind in embedded redis; do
        export RUKUN_TEST_ENGINE=$kind
        RUKUN_TEST_SECURE='' variant "$kind" run_pytest tests/conformance
        RUKUN_TEST_SECURE=1 RUKUN_SLOW=${RUKUN_SLOW:-2} \
            variant "$kind with TLS and tokens" run_pytest tests/conformance
    done
}

step_sqsall() {
    local kind own=(tests/sqs --ignore tests/sqs/external)
    for kind in embedded "${redis_kinds[@]}"; do
        RUKUN_TEST_ENGINE=$kind variant "$kind" run_pytest "${own[@]}"
    done
    for kind in embedded redis; do
        RUKUN_TEST_ENGINE=$kind RUKUN_TEST_SECURE=1 \
            variant "$kind with TLS and tokens" run_pytest "${own[@]}" -m 'not slow'
    done
}

step_sqsclients() {
    local kind
    for kind in embedded redis; do
        RUKUN_TEST_ENGINE=$kind workers=0 variant "$kind" run_pytest tests/sqs/external
    done
}

# Failing inputs are kept in build/test-clang/tests/fuzz/found.
step_fuzz() {
    tests/fuzz/run --build "$clang/tests/fuzz" --seconds $((20 * scale)) --jobs "$jobs"
}

# ---- commands ----------------------------------------------------------------------------

tier_of() { steps | awk -v name="$1" '$1 == name {print $3}'; }

# On a shared disk, one test's sync waits for what compilers and other tests have written, which can
# cause an election. The steps of --all use the disk all the same.
keep_data_in_memory() {
    [[ ! -v RUKUN_TEST_DATA && -w /dev/shm ]] || return 0
    (($(df -Pm /dev/shm | awk 'NR == 2 {print $4}') >= 768 * workers)) || return 0
    RUKUN_TEST_DATA=$(mktemp -d /dev/shm/rukun-XXXXXX)
    export RUKUN_TEST_DATA
    trap 'rm -rf "$RUKUN_TEST_DATA"' EXIT
    chmod 755 "$RUKUN_TEST_DATA"
}

run_step() {
    [[ $(tier_of "$1") == all || -n ${RUKUN_KEEP:-} ]] || keep_data_in_memory
    "step_$1"
    ((${#failed_variants[@]} == 0)) || die "failed:$(printf ' "%s"' "${failed_variants[@]}")"
}

cmd_test() {
    local tier=default options=() sections=(build run test) step_tier
    [[ $scale =~ ^[1-9][0-9]{0,3}$ ]] ||
        die "test: RUKUN_TEST_SCALE must be a whole number from 1 to 9999, not $scale"
    while (($#)); do
        case $1 in
        --full) [[ $tier == all ]] || tier=full ;;
        --all) tier=all options+=(--resume) sections+=(test-all) ;;
        --resume) options+=(--resume) ;;
        -*) die "test: unknown option $1; see ./dev help" ;;
        *)
            step_tier=$(tier_of "$1")
            [[ -n $step_tier ]] ||
                die "test: unknown step $1; the steps are: $(steps | awk '{print $1}' | paste -sd' ')"
            [[ $step_tier != all ]] || sections+=(test-all)
            options+=("$1")
            ;;
        esac
        shift
    done
    need_packages "${sections[@]}"
    mkdir -p "$log"
    exec env -C tests "$python" -B -m runner --tier "$tier" "${options[@]}" < <(steps)
}
