# The steps of `./dev test`, read by `dev`. tests/support/runner runs them and reports the results.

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
drivers=$build/tests/sdk/conformance-drivers
reports=${RUKUN_TEST_REPORTS:-$log}

# What a sanitizer finds ends the process, so that no test passes over it.
export ASAN_OPTIONS=${ASAN_OPTIONS:-strict_string_checks=1:detect_stack_use_after_return=1:check_initialization_order=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1:suppressions=$root/tests/tsan.supp}

# STEP or STEP/PART, its tier, its lane, its budget of CPU seconds, and the seconds after which it is
# stopped. The function step_STEP_PART runs it. It needs at most the step `build`, so it can run alone.
# Lanes run beside each other: `cpu` computes, and the others mostly wait. A part with "-" runs alone.
steps() {
    cat <<EOT
build                 default -   400 1800
check                 full    cpu 600 3000
unit/gcc              default cpu 204 1800
unit/asan             full    cpu 1300 3600
model/quick           default cpu 128 1800
model/seeds           full    cpu 150 1800
tour/api              default api 122 1200
tour/sdk              default sdk 92  1200
smoke                 default api 4   600
api                   full    api 550 2400
sdk                   full    sdk 350 2400
compat/latest         full    sdk 200 1200
docs                  full    cpu 150 1200
compat/rest           full    -   550 1800
EOT
    # A nightly part has a time limit in minutes. Its budget is that time on one and a half CPUs.
    awk -v scale="$scale" '{print $1, "nightly", "-", 90 * $2 * scale, 60 * $2 * scale}' <<EOT
faults/cluster        30
faults/cluster-redis  20
faults/redis          20
faults/sqs-cli        10
faults/sdk            30
faults/failovers      20
seeds/long            30
seeds/fuzz            30
seeds/raft-traces     5
sanitizers/asan       50
sanitizers/tsan       20
sanitizers/nodes      40
sanitizers/go         20
matrix/deployments    20
matrix/redis          15
matrix/sdks           20
matrix/tls            20
matrix/sqs            20
matrix/sqs-clients    20
matrix/adapters       20
matrix/frameworks     30
matrix/celery         20
matrix/packaging      15
matrix/newest         40
matrix/inventory      10
upgrades/comparison   20
upgrades/rolling      30
upgrades/cost         20
deploy/packages       100
deploy/docker         40
deploy/tutorial       40
deploy/kubernetes     20
deploy/platforms      50
mutants/quick         20
mutants/slow          20
mutants/planted       40
stress/soak           20
stress/cluster        20
stress/cluster-redis  20
stress/redis-limits   20
stress/clients        40
stress/million-sets   20
stress/pauses         45
stress/placement      20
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
# tests/support/harness/stores.py. With +tls, the conformance, SQS and adapter tests use TLS and
# tokens.
run_on() {
    local is_secure=
    [[ $1 != *+tls ]] || is_secure=1
    RUKUN_TEST_ENGINE=${1%+tls} RUKUN_TEST_SECURE=$is_secure variant "$1: $2" run_pytest "${@:2}"
}

# ---- the gate ----------------------------------------------------------------------------

# tests/support/harness/kinds.py gives each Python test one of the markers gate, smoke, faults and slow.

# The tests of nodes that run on both engines, and those that start Redis themselves.
node_tests=(tests/api tests/faults --ignore=tests/api/{redis,sqs,cli} --ignore=tests/faults/redis)
redis_tests=(tests/api/redis tests/faults/redis)

# These hardly depend on the engine, so only matrix/redis repeats them on Redis.
engine_neutral=(tests/api/{tls,docs,nodes,tools})
packaging_tests=(tests/sdk/bindings/test_{packaging,install,wheel}.py)

main_drivers=c,python,go,typescript
# They share the core of librukun with C and Python. OpenResty replays the scripts, and only the step
# `matrix` runs its other scenarios.
other_drivers=asyncio,lua
sdk_scripts=tests/sdk/conformance/scripts
basic_conformance=(tests/sdk/conformance/test_{locks,queues,caches,late_grants}.py)

# The tour runs these tests on both engines, and the steps api and sdk leave them out. It fails
# unless every operation has succeeded: see tests/check/tour.py.
tour_api=(
    tests/api/protocols/test_{api,event_stream}.py
    tests/api/protocols/test_openapi.py::test_every_operation_succeeds
    tests/api/queues/test_{dead_letters,debounce,fairness,fan_out_rules,schedules,several_topics}.py
    tests/api/caches/test_{near,rate_limiter}.py
    tests/api/{access/test_tokens_in_use,backup/test_backup,limits/test_quotas}.py
    tests/api/{locks/test_lost_locks,monitoring/test_diagnosis,nodes/test_removed_node}.py
    tests/api/{sets/test_job_set_life,ui/test_page}.py
    tests/api/tls/test_tls.py::test_others_speak_to_it
)
tour_sqs=(tests/api/sqs/test_{messages,queues,move_tasks,sns}.py)
tour_cli=(tests/api/cli/test_json_output.py)
tour_sdk=(
    tests/sdk/conformance/test_{locks,elections,caches,cache_tags,schedules_and_limits}.py
    tests/sdk/conformance/test_{queues,workers,debounce,tenants,job_status,job_updates}.py
    tests/sdk/conformance/test_job_life.py::test_{progress_outlasts_an_outage,a_harmless_run_clears_a_suspect}
    tests/sdk/conformance/test_job_sets.py::test_{results_and_a_redrive,a_submit_that_differs}
    tests/sdk/conformance/test_job_set_workflows.py::test_{on_abort_and_the_listings,a_dead_job_is_repaired}
)

step_build() {
    configure_product
    compile "$build"
    rm -rf "$drivers"
    RUKUN_BUILD=$build RUKUN_TEST_DRIVERS=$main_drivers,$other_drivers \
        env -C tests/support "$python" -m harness.conformance "$drivers"
}

step_check() {
    variant rules cmd_check
    variant 'tests of the tools' run_pytest tests/check --ignore tests/check/docs
}

not_unit='long|bench|fuzz|sim|generative|twin|more_seeds|traces'
step_unit_gcc() { run_ctest "$build" -LE "$not_unit"; }

# The fuzzer's build has ASan and UBSan, and shows clang's warnings.
build_clang() {
    configure "$clang" clang-14 -DRK_FUZZ=ON -DRK_BINDINGS=OFF
    compile "$clang"
}

step_unit_asan() {
    build_clang
    run_ctest "$clang" -LE "$not_unit|heavy"
}

step_model_quick() { run_ctest "$build" -L 'sim|generative|twin'; }
step_model_seeds() { run_ctest "$build" -L more_seeds; }

check_tour() {
    PYTHONPATH=$root/tests/support "$python" -B tests/check/tour.py "$RUKUN_TEST_TOUR" "$1"
}

# run_tour api|sdk FILE ...
run_tour() {
    local engine workers=$(((workers + 1) / 2))
    local -x RUKUN_TEST_TOUR=$reports/operations-$$.txt
    for engine in embedded redis; do
        run_on "$engine" "${@:2}" -m gate
    done
    variant coverage check_tour "$1"
}

step_tour_api() { run_tour api "${tour_api[@]}" "${tour_sqs[@]}" "${tour_cli[@]}"; }
step_tour_sdk() { RUKUN_TEST_DRIVERS=$main_drivers,$other_drivers run_tour sdk "${tour_sdk[@]}"; }

step_api() {
    local engine rest=("${node_tests[@]}" "${tour_api[@]/#/--deselect=}")
    run_on embedded "${rest[@]}" -m gate
    run_on redis "${rest[@]}" "${engine_neutral[@]/#/--ignore=}" -m gate
    for engine in embedded redis; do
        run_on "$engine" tests/api/sqs "${tour_sqs[@]/#/--ignore=}" -m gate
    done
    run_on embedded "${redis_tests[@]}" -m gate
    run_on embedded tests/api/cli "${tour_cli[@]/#/--ignore=}" -m gate
}

step_sdk() {
    RUKUN_TEST_DRIVERS=$main_drivers run_on embedded tests/sdk/conformance -m gate \
        --ignore "$sdk_scripts" "${tour_sdk[@]/#/--deselect=}"
    RUKUN_TEST_DRIVERS=$main_drivers,$other_drivers,openresty run_on embedded "$sdk_scripts" -m gate
    RUKUN_TEST_DRIVERS=$main_drivers,$other_drivers workers=0 \
        run_on redis tests/sdk/conformance/test_late_grants.py -m gate
    run_on embedded tests/sdk/bindings "${packaging_tests[@]/#/--ignore=}" -m gate
    workers=3 run_on embedded tests/sdk/native -m gate
    workers=2 run_on embedded tests/sdk/adapters -m gate
    workers=2 run_on embedded tests/sdk/applications -m gate
}

step_compat_latest() {
    variant symbols "$python" -B tests/check/symbols.py "$build"
    variant release tests/compat/released/run "$build" --latest
}

step_compat_rest() { tests/compat/released/run "$build" --rest; }

step_smoke() {
    workers=0 run_on embedded tests/faults/test_restarts.py -m smoke
    workers=0 run_on redis tests/faults/test_restarts.py -m smoke
}

step_docs() { workers=0 run_pytest tests/check/docs; }

# ---- nightly: faults ---------------------------------------------------------------------

build_bench() { compile "$build" tests/bench/all; }

step_faults_cluster() {
    build_bench
    workers=$fewer_workers run_on embedded "${node_tests[@]}" -m faults
}

step_faults_cluster-redis() {
    build_bench
    workers=$fewer_workers run_on redis "${node_tests[@]}" -m faults
}

step_faults_redis() {
    build_bench
    workers=$fewer_workers run_on embedded "${redis_tests[@]}" -m faults
}

step_faults_sqs-cli() {
    run_on embedded tests/api/sqs -m faults
    run_on redis tests/api/sqs -m faults
    run_on embedded tests/api/cli -m faults
}

# The tests then build their own drivers, and a data race ends that of Go.
detect_go_races() {
    export GOFLAGS=-race
    drivers+=/race
}

step_faults_sdk() {
    local workers=$fewer_workers
    detect_go_races
    RUKUN_TEST_DRIVERS=$main_drivers,$other_drivers run_on embedded tests/sdk/conformance -m faults
    run_on embedded tests/sdk/bindings -m faults
}

# The fault tests, while a Sentinel group fails over or the slots of a Cluster move.
step_faults_failovers() {
    local engine
    for engine in redis-sentinel redis-cluster; do
        RUKUN_TEST_FAULTS=1 RUKUN_READS=1000 run_on "$engine" \
            tests/faults/test_{fan_out,cache_tag,tenant}_faults.py \
            tests/api/limits/test_limits_faults.py \
            tests/api/locks tests/api/protocols/test_client.py tests/api/docs/test_digest.py
    done
}

# ---- nightly: seeds and sanitizers -------------------------------------------------------

step_seeds_long() { run_ctest "$build" -L long; }

# Failing inputs are kept in build/test-clang/tests/model/fuzz/found.
step_seeds_fuzz() {
    build_clang
    tests/model/fuzz/run --build "$clang/tests/model/fuzz" --seconds $((10 * scale)) --jobs "$jobs"
}

fetch_traces() {
    [[ -n ${RUKUN_CONFORMANCE_DIR:-} || -d build/conformance/etcd-raft ]] || tests/model/script/fetch || true
}

# If the download fails, the test is skipped, and a step that runs no test fails in CI.
step_seeds_raft-traces() {
    fetch_traces
    run_ctest "$build" -L traces -V
}

# What unit/asan leaves out.
step_sanitizers_asan() {
    build_clang
    run_ctest "$clang" -L 'fuzz|sim|generative|twin|heavy'
}

build_tsan() {
    configure "$tsan" gcc -DRK_SANITIZE=thread -DRK_BINDINGS=OFF
    compile "$tsan" threaded
}

step_sanitizers_tsan() {
    build_tsan
    run_ctest "$tsan" -L threads
}

# run_sanitized BUILD PATH ...: the tests marked `sanitize`, against nodes of that build.
run_sanitized() {
    build=$1 rukund=$1/server/rukund/rukund tool_dir=$1/clients/cli workers=$jobs \
        run_pytest "${@:2}" -m sanitize
}

# The Redis client has one thread, so TSan has nothing to find in it.
step_sanitizers_nodes() {
    build_clang
    build_tsan
    variant 'Redis with ASan' run_sanitized "$clang" "${redis_tests[@]}"
    variant 'cluster with ASan' run_sanitized "$clang" "${node_tests[@]}"
    variant 'cluster with TSan' run_sanitized "$tsan" "${node_tests[@]}"
}

go_race_test=tests/sdk/native/test_go.py::test_unit_tests_with_the_race_detector

step_sanitizers_go() {
    detect_go_races
    RUKUN_TEST_DRIVERS=go run_on embedded tests/sdk/conformance -m gate
    workers=0 run_on embedded "$go_race_test"
}

# ---- nightly: matrix ---------------------------------------------------------------------

basic_sqs=(tests/api/sqs -m 'not slow'
    -k 'test_guide or restart_of_all or (json and (test_messages or test_queues))')

# A Cluster restricts which keys a script can use, so it gets every feature. The other deployments
# differ only in how nodes connect and wait, and each gets one protocol beside the API tests.
step_matrix_deployments() {
    local api=(tests/api/protocols/test_{api,api_errors}.py tests/faults/test_full_redis.py
        tests/sdk/bindings/test_python_cluster.py)
    local smoke=(tests/sdk/bindings/test_smoke.py
        --deselect tests/sdk/bindings/test_smoke.py::test_c_leaks_nothing)
    RUKUN_READS=1000 run_on redis-cluster \
        tests/api/protocols/test_{api,api_calls,event_stream,openapi,trace}.py tests/api/locks \
        tests/api/queues/test_{several_topics,abandoned_consumes,fairness,fan_out,schedules}.py \
        tests/api/queues/test_{drop,readable_messages,dead_letters}.py \
        tests/api/queues/test_job_{controls,endings,history}.py \
        tests/api/access/test_{rights,isolation,tokens_in_use,role_changes,job_permissions}.py \
        tests/api/caches/test_{rate_limiter,slow_fills,near,tags}.py tests/api/limits/test_quotas.py \
        tests/api/monitoring/test_{metrics,diagnosis}.py tests/api/nodes/test_cluster_document.py \
        tests/api/sets/test_job_{sets,sets_operations}.py tests/api/docs/test_digest.py \
        tests/faults/test_full_redis.py "${smoke[@]}" -m 'not slow'
    run_on redis-cluster "${basic_conformance[@]}" -m 'not slow'
    run_on redis "${smoke[@]}"
    run_on redis-sentinel "${api[@]}"
    run_on redis-sentinel "${basic_conformance[@]}" -m 'not slow'
    run_on redis-tls "${api[@]}"
    run_on redis-everysec "${basic_sqs[@]}"
}

step_matrix_redis() { run_on redis "${engine_neutral[@]}" -m gate; }

step_matrix_sdks() {
    local workers=$fewer_workers
    RUKUN_TEST_DRIVERS=$other_drivers run_on embedded tests/sdk/conformance -m gate \
        --ignore "$sdk_scripts" "${tour_sdk[@]/#/--deselect=}"
    RUKUN_TEST_DRIVERS=openresty run_on embedded tests/sdk/conformance -m 'not slow' \
        --ignore "$sdk_scripts"
}

# With the other steps, each scenario and each SDK meets both engines, and runs with and without
# TLS. One thread does the TLS handshakes of a worker's proxies, so the timeouts are doubled here.
step_matrix_tls() {
    local workers=$fewer_workers
    detect_go_races
    export RUKUN_SLOW=${RUKUN_SLOW:-2}
    export RUKUN_TEST_OUTAGES=0,9,18,27,28,5,14,23 # each fault, duration and connection
    run_on redis+tls tests/sdk/conformance --ignore tests/sdk/conformance/test_planted_bugs.py
    run_on embedded+tls tests/sdk/conformance -m embedded
}

step_matrix_sqs() {
    local own=(tests/api/sqs --ignore tests/api/sqs/external)
    run_on embedded "${own[@]}" -m slow
    run_on redis "${own[@]}" -m slow
    run_on redis-cluster+tls "${own[@]}" -m 'not slow'
    run_on embedded+tls "${basic_sqs[@]}"
}

step_matrix_sqs-clients() {
    workers=0 run_on embedded tests/api/sqs/external
    workers=0 run_on redis tests/api/sqs/external
}

frameworks=${RUKUN_FRAMEWORKS_DIR:-$root/build/frameworks}
celery_suite=tests/deploy/frameworks/test_suites.py::test_celery

step_matrix_celery() {
    RUKUN_FRAMEWORKS_DIR=$frameworks dist=loadgroup run_pytest "$celery_suite"
}

step_matrix_adapters() {
    local workers=$jobs dist=load
    run_on embedded tests/sdk/adapters -m faults
    run_on redis tests/sdk/adapters
    run_on embedded+tls tests/sdk/adapters -m gate
    run_on redis tests/sdk/applications
    run_on embedded+tls tests/sdk/applications
}

step_matrix_frameworks() {
    RUKUN_FRAMEWORKS_DIR=$frameworks run_pytest tests/deploy/frameworks --deselect "$celery_suite"
}

step_matrix_packaging() { workers=3 run_on embedded "${packaging_tests[@]}" -m gate; }

step_matrix_newest() { tests/deploy/newest/run; }

# Prints each step, and its runs of pytest and ctest instead of starting them. A step that calls a
# run_ function must therefore do nothing else, apart from the functions that are replaced here.
list_runs() (
    run_ctest() { (IFS=$'\t' && printf 'ctest\t%s\n' "$*"); }
    run_pytest() {
        (IFS=$'\t' && printf 'pytest\t%s\t%s\t%s\n' "$RUKUN_TEST_ENGINE" "$RUKUN_TEST_DRIVERS" "$*")
    }
    variant() { "${@:2}"; }
    for name in cmd_check check_tour fetch_traces build_{bench,clang,tsan,arm64,dist}; do
        eval "$name() { :; }"
    done
    RUKUN_TEST_ENGINE=embedded RUKUN_TEST_DRIVERS=
    while read -r name tier _; do
        printf 'step\t%s\t%s\n' "$name" "$tier"
        [[ $(declare -f "step_${name/\//_}") != *' run_'* ]] || ("step_${name/\//_}")
    done < <(steps)
)

step_matrix_inventory() {
    eval "$(print_env)"
    unset PYTHONDONTWRITEBYTECODE
    list_runs | PYTHONPATH=$root/tests/support:$PYTHONPATH "$python" tests/check/inventory.py
}

# ---- nightly: upgrades, deploy and mutants -----------------------------------------------

step_upgrades_comparison() { tests/compat/released/compare "$build" --jobs "$workers"; }
step_upgrades_rolling() { tests/compat/released/upgrades "$build"; }
step_upgrades_cost() {
    build_bench
    RUKUN_BUILD=$build RUKUN_SKIP_BUILD=1 ./dev bench regressions
}

build_dist() { cmd_release; }

step_deploy_packages() {
    build_dist
    workers=2 variant 'this machine' run_pytest tests/deploy/packages -k 'not bookworm and not trixie'
    workers=0 variant 'Debian 12' run_pytest tests/deploy/packages -k bookworm
    workers=0 variant 'Debian 13' run_pytest tests/deploy/packages -k trixie
}

docker_tutorial=tests/deploy/docker/test_tutorial_with_docker.py
step_deploy_docker() { workers=0 run_pytest tests/deploy/docker --ignore "$docker_tutorial"; }
step_deploy_tutorial() { workers=0 run_pytest "$docker_tutorial"; }
step_deploy_kubernetes() { workers=0 run_pytest tests/deploy/kubernetes; }

build_arm64() {
    tests/deploy/platforms/sysroot build/sysroot-arm64
    configure "$arm64" aarch64-linux-gnu-gcc --toolchain "$root/cmake/arm64.cmake" \
        -DRK_BINDINGS=OFF -DRK_LTO=OFF -DCMAKE_C_FLAGS_RELWITHDEBINFO=-O1
    compile "$arm64"
}

# arm64 runs under qemu-user, which is too slow for the heavy unit tests.
step_deploy_platforms() {
    workers=0 variant distributions run_pytest tests/deploy/platforms/test_distributions.py
    build_arm64
    variant 'unit on arm64' run_ctest "$arm64" -LE "$not_unit|heavy"
    workers=0 variant 'cluster with arm64' run_pytest tests/deploy/platforms/test_arm64.py
}

step_mutants_quick() { tests/model/sim/mutants; }
step_mutants_slow() { tests/model/sim/mutants --slow; }
step_mutants_planted() { tests/check/planted/run; }

# ---- nightly: stress ---------------------------------------------------------------------

soak_suites=(tests/faults/test_{overload,backlog,memory,full_cluster}.py)
limits_suites=(tests/faults/redis/test_{memory_bound,resizing,shard_faults}.py)
sets_suite=tests/api/sets/test_job_set_memory.py
placement_test=tests/api/nodes/test_placement.py

# run_slow ENGINE [ARGUMENT ...]
run_slow() { workers=$fewer_workers dist=loadgroup run_on "$@" -m slow; }

step_stress_soak() {
    build_bench
    run_slow embedded "${soak_suites[@]}"
}

step_stress_cluster() {
    build_bench
    run_slow embedded "${node_tests[@]}" --ignore "$placement_test" --ignore "$sets_suite" \
        "${soak_suites[@]/#/--ignore=}"
}

step_stress_cluster-redis() {
    build_bench
    run_slow redis "${node_tests[@]}" --ignore "$sets_suite"
}

step_stress_redis-limits() {
    build_bench
    run_slow embedded "${limits_suites[@]}"
}

step_stress_clients() {
    local directory
    run_slow embedded "${redis_tests[@]}" "${limits_suites[@]/#/--ignore=}"
    for directory in api/cli sdk/bindings sdk/conformance; do
        run_slow embedded "tests/$directory"
    done
    fewer_workers=2 run_slow embedded tests/sdk/native --deselect "$go_race_test"
}

step_stress_million-sets() {
    fewer_workers=2 run_slow embedded "$sets_suite"
    fewer_workers=2 run_slow redis "$sets_suite"
}

# A test of the gate that fails here depends on timing.
step_stress_pauses() {
    export RUKUN_TEST_PAUSES=1
    step_tour_api
    step_tour_sdk
    step_sdk
    step_api
}

# Leaders spread only if the machine has idle CPUs, so this test runs alone.
step_stress_placement() { workers=0 run_pytest "$placement_test" -m slow; }

# ---- commands ----------------------------------------------------------------------------

# The lowest tier of a step, or the tier of a part.
tier_of() { steps | awk -v name="$1" '!found && index($1 "/", name "/") == 1 {print $2; found = 1}'; }

# On a shared disk, one test's sync waits for what compilers and other tests have written, which can
# cause an election. These steps use the disk all the same, to test it or for its space.
disk_steps='^(stress/(soak|cluster|redis-limits|clients)|deploy/kubernetes)$'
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
    "step_${1/\//_}"
    ((${#failed_variants[@]} == 0)) || die "failed:$(printf ' "%s"' "${failed_variants[@]}")"
}

cmd_where() {
    (($# == 1)) || die "where: name one test, as in ./dev where tests/api/locks/test_locks.py"
    [[ -e $build/CTestTestfile.cmake ]] || die "where: Rukun is not built yet; run ./dev up"
    eval "$(print_env)"
    list_runs | PYTHONPATH=$root/tests/support:$PYTHONPATH "$python" -B tests/check/where.py "$1"
}

cmd_test() {
    local tier=default options=() tiers=() sections=(build run test)
    [[ $scale =~ ^[1-9][0-9]{0,3}$ ]] ||
        die "test: RUKUN_TEST_SCALE must be a whole number from 1 to 9999, not $scale"
    while (($#)); do
        case $1 in
        --full) [[ $tier == nightly ]] || tier=full ;;
        --all) tier=nightly options+=(--resume --strict) ;;
        --nightly)
            [[ ${2:-} =~ ^[0-9]+$ ]] ||
                die "test: --nightly needs a whole number of minutes, as in --nightly 20"
            tier=nightly options+=(--minutes "$2")
            shift
            ;;
        --resume | --strict) options+=("$1") ;;
        -*) die "test: unknown option $1; see ./dev help" ;;
        *)
            tiers+=("$(tier_of "$1")") options+=("$1")
            [[ -n ${tiers[-1]} ]] ||
                die "test: unknown step $1; the steps are: $(steps | awk '{print $1}' | paste -sd' ')"
            ;;
        esac
        shift
    done
    [[ "$tier ${tiers[*]}" != *full* ]] || sections+=(test-full docs)
    [[ "$tier ${tiers[*]}" != *nightly* ]] || sections+=(test-full docs test-all release)
    need_packages "${sections[@]}"
    mkdir -p "$log"
    exec env -C tests/support "$python" -B -m runner --tier "$tier" "${options[@]}" < <(steps)
}
