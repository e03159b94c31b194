# The steps of `./dev test`, read by `dev`. A step builds what it needs and runs one tier of
# tests; it is skipped, and says so, where its folder is missing.

tsan=$root/build/test-tsan
clang=$root/build/test-clang

# What a sanitizer finds ends the process, so that no test passes over it.
export ASAN_OPTIONS=${ASAN_OPTIONS:-strict_string_checks=1:detect_stack_use_after_return=1:check_initialization_order=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1:suppressions=$root/tests/tsan.supp}

# Name, seconds it may take, and when it runs: always, or with --all only. Steps that compute go on
# `beside` those that mostly wait for nodes, one after the other; what stands below `join`
# needs what they have built.
steps() {
    cat <<EOT
rules          180   always
release        900   always
symbols        60    always
clang          2400  always  beside
tsan           900   always  beside
mutants        900   always  beside
check          1200  always  beside
released       1500  always  beside
bindings       450   always
sdks           600   always
conformance    600   always
cli            180   always
cluster        1800  always
redis          600   always
engines        300   always
sqs            300   always
sanitized      600   always  join
planted        3600  all
long           10800 all
slow           14400 all
allengines     3600  all
sdksall        2400  all
conformanceall 7200  all
sqsall         7200  all
sqsclients     3600  all
fuzz           14400 all
docker         1800  all
packages       3600  all
frameworks     5400  all
kubernetes     900   all
EOT
}

run_ctest() {
    local folder=$1
    shift
    ctest --test-dir "$folder" -j "$jobs" --output-on-failure --no-tests=error "$@"
}

# run_pytest FOLDER [argument ...]: status 77 is "nothing there to run".
run_pytest() {
    local folder=$1 status=0
    shift
    [[ -d $folder ]] && compgen -G "$folder/test_*.py" >/dev/null || return 77
    eval "$(print_env)"
    "$python" -B -m pytest -q "$folder" "$@" || status=$?
    ((status != 5)) || status=77
    return "$status"
}

# run_parts COUNT NAME FILE ... -- [argument ...]: deals the files to COUNT pytest processes, for
# tests that wait more than they compute. The last line has the counts of all of them.
run_parts() {
    local count=$1 name=$2 part pid status=0 pids=() files=() logs=() mine
    shift 2
    while [[ $1 != -- ]]; do
        files+=("$1")
        shift
    done
    shift
    eval "$(print_env)"
    for ((part = 1; part <= count; part++)); do
        mapfile -t mine < <(printf '%s\n' "${files[@]}" | sed -n "$part~${count}p")
        logs+=("$log/$name-$part.log")
        # The shell starts background commands with SIGINT ignored, and some tests send it.
        env --default-signal=INT,QUIT "$python" -B -m pytest -q "${mine[@]}" "$@" 2>&1 |
            tee "${logs[-1]}" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=$?; done
    tail -q -n 1 "${logs[@]}" | paste -sd'+'
    return "$status"
}

step_check() { cmd_check; }
step_rules() { run_pytest tests/check; }

step_release() {
    configure "$build" gcc
    compile "$build"
    run_ctest "$build" -LE 'long|bench|fuzz'
}

# build_release COMMIT: builds that release in build/released-COMMIT. Only its behavior matters,
# and without optimization it compiles in half the time.
build_release() {
    local old=$root/build/released-$1
    mkdir -p "$old"
    [[ -x $old/dev ]] || git archive "$1" | tar -x -C "$old"
    (root=$old configure "$old/build/release" gcc -DRK_TESTS=OFF -DRK_LTO=OFF \
        -DCMAKE_C_FLAGS_RELWITHDEBINFO='-O0 -DNDEBUG')
    compile "$old/build/release" product
}

# The programs and data of each release. With the git history, also each release's clients against
# today's nodes, and a rolling upgrade from it. The released CLIs are left out: they run their own
# rukund to verify a backup, which rejects a newer machine version.
step_released() {
    if ! git cat-file -e '3c74fb4^{commit}' 2>/dev/null; then
        tests/released/run "$build"
        return
    fi
    tests/released/run "$build" flags abi http rpc python lua c c-released tool data bb09a4f
    build_release 3c74fb4
    tests/released/run "$build" --old "$root/build/released-3c74fb4/build/release" \
        python-old lua-old c-old rolling secured
    build_release bb09a4f
    tests/released/run "$build" --old "$root/build/released-bb09a4f/build/release" \
        python-old lua-old c-old rolling rolling-jobs rolling-backlog bb09a4f/{lua,c,features}-old
}

step_symbols() { "$python" -B tests/check/symbols.py "$build"; }

# The other compiler's warnings; everything once more under ASan and UBSan, which the fuzzer's
# build has anyway; each fuzz target for a few seconds.
# What takes a minute under sanitizers, and seconds without: there with --all only.
minutes='^(sim_soak|sim_replay|storage_wal_crash_test|test_host_(member_order|starving|soak|soak_store|power)'
minutes+='|test_host_(members|restore|snapshots|placement|transfers|backlog_backup|backlog_power)'
minutes+='|test_redis_queue_(rules|twin)|test_raft_random'
minutes+='|test_state_(backlog_memory|fences|gone|dedup|dedup_life|sweeps|schedules))$'
step_clang() {
    configure "$clang" clang-14 -DRK_FUZZ=ON -DRK_BINDINGS=OFF
    compile "$clang"
    run_ctest "$clang" -LE 'long|bench' -E "$minutes"
}

# Tests with the label `threads`, and the programs that have threads.
step_tsan() {
    configure "$tsan" gcc -DRK_SANITIZE=thread -DRK_BINDINGS=OFF
    compile "$tsan" threaded
    if ctest --test-dir "$tsan" -N -L threads | grep -q '^Total Tests: 0$'; then return 77; fi
    run_ctest "$tsan" -L threads
}

# Builds each planted bug and wants the simulator to find it.
step_mutants() {
    [[ -x tests/sim/mutants ]] || return 77
    tests/sim/mutants
}

# All of them: some take thousands of seeds.
step_planted() {
    [[ -x tests/sim/mutants ]] || return 77
    tests/sim/mutants --all
}

step_bindings() { run_parts 3 bindings tests/bindings/test_*.py -- -m 'not slow'; }
step_sdks() { run_parts 2 sdks tests/sdk/test_*.py -- -m 'not slow'; }
step_sdksall() { run_pytest tests/sdk -m slow; }
step_cli() { run_pytest tests/cli -m 'not slow'; }
step_cluster() { run_parts 3 cluster tests/cluster/test_*.py -- -m 'not slow'; }

# run_sanitized BUILD FOLDER: its tests marked `sanitize`, against nodes of that build.
run_sanitized() {
    (
        build=$1
        rukund=$build/server/rukund/rukund
        tool_dir=$build/clients/cli
        run_pytest "$2" -m sanitize
    )
}

# Against nodes of the two sanitizer builds; that of Redis waits more than it computes.
step_sanitized() {
    local status=0 redis
    [[ -x $clang/server/rukund/rukund && -x $tsan/server/rukund/rukund ]] || return 77
    run_sanitized "$clang" tests/redis &
    redis=$!
    run_sanitized "$clang" tests/cluster || status=1
    # The client of Redis has one thread.
    run_sanitized "$tsan" tests/cluster || status=1
    wait "$redis" || status=1
    return "$status"
}

# What has to hold on every engine: calls, locks, queues, caches, the libraries, the example.
engine_suites=(tests/cluster/test_{api,api_calls,api_errors,lost_locks,promises,client,digest}.py
    tests/bindings/test_{smoke,python_cluster}.py)

# run_engine KIND [argument ...]; the kinds stand in tests/harness/stores.py.
run_engine() {
    local kind=$1
    shift
    printf -- '-- %s\n' "$kind"
    (
        export RUKUN_TEST_ENGINE=$kind RUKUN_TEST_FAULTS=1
        run_parts 2 "$kind" "${engine_suites[@]}" -- "$@"
    )
}

# run_basic_conformance KIND: the SDKs' locks, queues and caches on that kind of engine.
run_basic_conformance() {
    RUKUN_TEST_ENGINE=$1 step_conformance -k 'test_locks.py or test_queues.py or test_caches.py'
}

# One kind, and of the suites what takes seconds.
step_engines() {
    export RUKUN_READS=1000
    local engine_suites=("${engine_suites[@]}" tests/cluster/test_{metrics,event_stream}.py
        tests/cluster/test_{quotas,several_topics,abandoned_consumes}.py
        tests/cluster/test_{rights,isolation,tokens_in_use}.py
        tests/cluster/test_{openapi,trace,readable_messages,fairness}.py)
    run_engine redis -m 'not slow' --deselect tests/cluster/test_api_errors.py \
        --deselect tests/cluster/test_client.py --deselect tests/bindings/test_python_cluster.py \
        --deselect tests/bindings/test_smoke.py::test_c_leaks_nothing
    run_basic_conformance redis
}

# All kinds, although one fails: a Sentinel group fails over meanwhile, slots of a Cluster move.
step_allengines() {
    local kind failed=()
    local engine_suites=("${engine_suites[@]}" tests/cluster/test_fan_out{,_faults}.py
        tests/cluster/test_{fairness,limits_faults}.py)
    for kind in redis redis-everysec redis-tls redis-sentinel redis-cluster; do
        run_engine "$kind" || failed+=("$kind")
        run_basic_conformance "$kind" || failed+=("$kind-conformance")
    done
    ((${#failed[@]} == 0)) || {
        say "failed engines: ${failed[*]}"
        return 1
    }
}

# OpenResty needs the packages of --all.
step_conformance() {
    RUKUN_TEST_DRIVERS=c,python,asyncio,lua,go,typescript \
        run_pytest tests/conformance -m 'not slow' "$@"
}

# Every scenario with every driver: on both engines, with and without TLS and tokens.
step_conformanceall() {
    local kind secure failed=()
    for kind in embedded redis; do
        for secure in '' 1; do
            printf -- '-- %s\n' "$kind${secure:+ with TLS and tokens}"
            RUKUN_TEST_ENGINE=$kind RUKUN_TEST_SECURE=$secure run_pytest tests/conformance ||
                failed+=("$kind${secure:+-secure}")
        done
    done
    ((${#failed[@]} == 0)) || {
        say "failed: ${failed[*]}"
        return 1
    }
}

# Everything on the embedded engine and, at the same time, the core on Redis.
step_sqs() {
    local status=0 redis
    RUKUN_TEST_ENGINE=redis run_pytest tests/sqs -m 'not slow' \
        -k 'test_guide or restart_of_all or (json and (test_messages or test_queues))' &
    redis=$!
    run_pytest tests/sqs -m 'not slow' || status=1
    wait "$redis" || status=1
    return "$status"
}

# Every engine, and then with TLS and tokens. A failure does not stop the later runs.
step_sqsall() {
    local kind failed=() own=(tests/sqs --ignore tests/sqs/external)
    for kind in embedded redis redis-everysec redis-tls redis-sentinel redis-cluster; do
        printf -- '-- %s\n' "$kind"
        RUKUN_TEST_ENGINE=$kind run_pytest "${own[@]}" || failed+=("$kind")
    done
    for kind in embedded redis; do
        printf -- '-- %s with TLS and tokens\n' "$kind"
        RUKUN_TEST_ENGINE=$kind RUKUN_TEST_SECURE=1 run_pytest "${own[@]}" -m 'not slow' ||
            failed+=("$kind-secure")
    done
    ((${#failed[@]} == 0)) || {
        say "failed: ${failed[*]}"
        return 1
    }
}

step_sqsclients() {
    local status=0
    run_pytest tests/sqs/external || status=1
    RUKUN_TEST_ENGINE=redis run_pytest tests/sqs/external || status=1
    return "$status"
}

step_long() {
    run_ctest "$build" -L 'long'
    run_ctest "$clang" -R "$minutes"
}

# Ten minutes a target; what it finds stays in build/test-clang/tests/fuzz/found.
step_fuzz() {
    configure "$clang" clang-14 -DRK_FUZZ=ON -DRK_BINDINGS=OFF
    compile "$clang"
    tests/fuzz/run --build "$clang/tests/fuzz" --seconds 600 --jobs "$jobs"
}

step_slow() {
    run_pytest tests/cluster -m slow
    run_pytest tests/redis -m slow
    run_pytest tests/cli -m slow
    run_pytest tests/bindings -m slow
}
step_redis() { run_parts 3 redis tests/redis/test_*.py -- -m 'not slow'; }
step_docker() { run_pytest tests/docker; }
step_packages() { run_pytest tests/packages; }
step_frameworks() { run_pytest tests/frameworks; }
step_kubernetes() { run_pytest tests/kubernetes; }

# In a process of its own, so that `set -e` holds within and a limit can end it.
run_step() { "step_$1"; }

# Runs one step under its limit; build/log keeps what it prints and how it ended.
try_step() {
    local name=$1 limit=$2 began=$SECONDS status=0 verdict
    printf '\n== %s\n' "$name"
    timeout -k 15 "$limit" "$root/dev" step "$name" 2>&1 | tee "$log/$name.log" || status=$?
    case $status in
    0) verdict=ok ;;
    77) verdict='nothing to run' ;;
    124 | 137) verdict="FAILED: timed out after $limit s" ;;
    *) verdict=FAILED ;;
    esac
    printf '%-14s %s (%s s)\n' "$name" "$verdict" $((SECONDS - began)) >"$log/$name.verdict"
}

# The steps that were begun beside the others: their process, also that of their session.
beside=

# What they print is shown when all are done, so that lines of two steps do not mix.
begin_beside() {
    setsid nice -n 15 "$root/dev" beside "$@" </dev/null >"$log/beside.log" 2>&1 &
    beside=$!
    trap 'pkill -TERM -s "$beside" || true' EXIT
}

end_beside() {
    [[ -n $beside ]] || return 0
    wait "$beside" || true
    trap - EXIT
    beside=
    cat "$log/beside.log"
}

cmd_beside() {
    local name limit _
    while read -r name limit _; do
        [[ " $* " != *" $name "* ]] || try_step "$name" "$limit" </dev/null
    done < <(steps)
}

# failed_tests STEP: the tests that the summaries of pytest and ctest list in the step's log.
failed_tests() {
    [[ -e $log/$1.log ]] || return 0
    sed -En -e '/^(FAILED|ERROR) [^ ]+\.py/{s/ - .*//; s/^[A-Z]+ //p}' \
        -e '/^The following tests FAILED:/,/^[^\t]/s/^\t *[0-9]+ - //p' "$log/$1.log" |
        awk -v step="$1" 'NR <= 20 {print step ": " $0} END {if (NR > 20) print step ": and " NR - 20 " more"}'
}

# failed_assertions STEP: the error lines of pytest's reports and their source locations.
failed_assertions() {
    [[ -e $log/$1.log ]] || return 0
    awk -v step="$1" '/^E   |^[^ ]+\.py:[0-9]+: [A-Za-z]+$/ && ++count <= 20 {
        print step ": " substr($0, 1, 200)}' "$log/$1.log"
}

cmd_test() {
    local all= wanted=() name limit when how picked=() apart=()
    while (($#)); do
        case $1 in
        --all) all=1 ;;
        -*) die "test: unknown option $1; see ./dev help" ;;
        *)
            steps | awk '{print $1}' | grep -qxF -- "$1" ||
                die "test: unknown step $1; the steps are: $(steps | awk '{print $1}' | paste -sd' ')"
            wanted+=("$1")
            ;;
        esac
        shift
    done
    # A step of --all that is asked for by name needs its packages, too.
    while read -r name limit when how; do
        [[ $when != all || " ${wanted[*]} " != *" $name "* ]] || all=1
    done < <(steps)
    need_packages build run test ${all:+test-all}
    mkdir -p "$log"
    while read -r name limit when how; do
        if ((${#wanted[@]})); then
            [[ " ${wanted[*]} " == *" $name "* ]] || continue
        elif [[ $when == all && -z $all ]]; then
            continue
        fi
        picked+=("$name")
        rm -f "$log/$name.verdict"
        [[ $how != beside ]] || apart+=("$name")
    done < <(steps)
    while read -r name limit when how; do
        [[ " ${picked[*]} " == *" $name "* ]] || continue
        # Alone they are shown as they run.
        if [[ $how == beside ]] && ((${#apart[@]} < ${#picked[@]})); then
            [[ -n $beside ]] || begin_beside "${apart[@]}"
            continue
        fi
        [[ $how != join ]] || end_beside
        try_step "$name" "$limit" </dev/null
    done < <(steps)
    end_beside
    local summary
    summary=$(for name in "${picked[@]}"; do
        cat "$log/$name.verdict" 2>/dev/null || printf '%-14s FAILED: did not finish\n' "$name"
    done)
    printf '\n== results\n%s\n' "$summary"
    # The counts that ctest and pytest closed with, for a log that is read from its end.
    (cd "$log" && for name in release clang tsan bindings sdks conformance cluster redis engines sqs; do
        [[ " ${picked[*]} " == *" $name "* && -e $name.log ]] || continue
        grep -hE 'tests passed|[0-9]+ (passed|failed)' "$name.log" | tail -n 1 | sed "s/^/$name: /" || true
    done)
    if [[ $summary == *FAILED* ]]; then
        local errors failed
        errors=$(for name in "${picked[@]}"; do failed_assertions "$name"; done)
        [[ -z $errors ]] || printf '\n== errors\n%s\n' "$errors"
        failed=$(for name in "${picked[@]}"; do failed_tests "$name"; done)
        [[ -z $failed ]] || printf '\n== failed tests\n%s\n' "$failed"
        printf 'tests: FAILED\n'
        return 1
    fi
    printf 'tests: ok\n'
}
