/* The admission policy, as properties of its table. */
#include "policy/admission.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { LIMIT = 1000000 };

static uint64_t ceiling(enum rk_resource resource, enum rk_purpose purpose,
                        enum rk_standing standing)
{
    return rk_claim_ceiling(&(struct rk_claim){
        .resource = resource, .purpose = purpose, .standing = standing, .limit = LIMIT});
}

static void test_holding_less_never_lowers_a_ceiling(void **state)
{
    (void)state;
    for (enum rk_resource resource = 0; resource < RK_RESOURCE_COUNT; resource++)
        for (enum rk_purpose purpose = 0; purpose < RK_PURPOSE_COUNT; purpose++)
            for (enum rk_standing standing = 1; standing < RK_STANDING_COUNT; standing++)
                assert_true(ceiling(resource, purpose, standing) >=
                            ceiling(resource, purpose, standing - 1));
}

static void test_recovery_has_reserves(void **state)
{
    (void)state;
    for (enum rk_resource resource = 0; resource < RK_RESOURCE_COUNT; resource++) {
        assert_true(ceiling(resource, RK_FOR_FREEING, RK_HOLDS_LITTLE) == UINT64_MAX);
        if (resource == RK_RESOURCE_PROPOSED) continue; /* it only makes requests wait */
        uint64_t last = ceiling(resource, RK_FOR_MOVING, RK_HOLDS_LAST);
        /* A quota protects other teams, so even its last reserve ends. */
        if (resource == RK_RESOURCE_QUOTA)
            assert_in_range(last, ceiling(resource, RK_FOR_MOVING, RK_HOLDS_LITTLE) + 1,
                            UINT64_MAX - 1);
        else
            assert_true(last == UINT64_MAX);
    }
    uint64_t storing = ceiling(RK_RESOURCE_MEMORY, RK_FOR_STORING, RK_HOLDS_LAST);
    assert_true(ceiling(RK_RESOURCE_MEMORY, RK_FOR_LOCKING, RK_HOLDS_MUCH) > storing);
    assert_true(ceiling(RK_RESOURCE_MEMORY, RK_FOR_MOVING, RK_HOLDS_LITTLE) > storing);
    assert_true(ceiling(RK_RESOURCE_MEMORY, RK_FOR_DRAINING, RK_HOLDS_LITTLE) > storing);

    assert_in_range(ceiling(RK_RESOURCE_MEMORY, RK_FOR_SPLITTING, RK_HOLDS_LITTLE),
                    storing + 1,
                    ceiling(RK_RESOURCE_MEMORY, RK_FOR_MOVING, RK_HOLDS_LITTLE) - 1);

    assert_false(rk_disk_admits(RK_DISK_TIGHT, RK_FOR_STORING, RK_HOLDS_LAST));
    assert_true(rk_disk_admits(RK_DISK_FULL, RK_FOR_LOCKING, RK_HOLDS_MUCH));
    assert_true(rk_disk_admits(RK_DISK_EXHAUSTED, RK_FOR_MOVING, RK_HOLDS_LITTLE));
    assert_true(rk_disk_admits(RK_DISK_EXHAUSTED, RK_FOR_DRAINING, RK_HOLDS_LITTLE));
    assert_true(rk_disk_admits(RK_DISK_EXHAUSTED, RK_FOR_FREEING, RK_HOLDS_MUCH));
}

static void test_verdicts(void **state)
{
    (void)state;
    struct rk_claim claim = {.resource = RK_RESOURCE_MEMORY,
                             .purpose = RK_FOR_STORING,
                             .limit = 1000,
                             .used = 700,
                             .amount = 100};
    assert_int_equal(rk_admit(&claim), RK_PROCEED);
    claim.reserved = 1;
    assert_int_equal(rk_admit(&claim), RK_WAIT);
    claim.amount = 101;
    assert_int_equal(rk_admit(&claim), RK_REJECT);
    claim.is_being_freed = true;
    assert_int_equal(rk_admit(&claim), RK_WAIT);

    claim.amount = 1;
    claim.pace = 600;
    assert_int_equal(rk_admit(&claim), RK_WAIT);
    claim.standing = RK_HOLDS_LITTLE;
    assert_int_equal(rk_admit(&claim), RK_PROCEED);

    claim.used = 5000;
    claim.amount = 0;
    assert_int_equal(rk_admit(&claim), RK_PROCEED);
}

static void test_records_get_what_quotas_cannot_use(void **state)
{
    (void)state;
    static const uint64_t rows[][3] = {
        /* Quotas, their bytes, and the share of 10,000 bytes. */
        {0, 0, 5600},   {1, 0, 4976},    {1, 100, 4800},
        {9, 100, 3720}, {3, 1250, 2400}, {1000, UINT64_MAX, 2400},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_record_share share =
            rk_record_share(10000, (uint32_t)rows[i][0], rows[i][1]);
        struct rk_claim claim = {.resource = RK_RESOURCE_RECORDS,
                                 .purpose = RK_FOR_STORING,
                                 .limit = share.bytes};
        assert_int_equal(rk_claim_ceiling(&claim), rows[i][2]);
        /* Every guarantee still fits when one owner has taken the whole share. */
        claim.standing = RK_HOLDS_LITTLE;
        assert_true(rk_claim_ceiling(&claim) >=
                    rows[i][2] + (rows[i][0] + 1) * share.guarantee);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_holding_less_never_lowers_a_ceiling),
        cmocka_unit_test(test_recovery_has_reserves),
        cmocka_unit_test(test_verdicts),
        cmocka_unit_test(test_records_get_what_quotas_cannot_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
