#include "rukund/sys/convert.h"

#include "base/alloc.h"
#include "base/prefault.h"
#include "rukund/sys/background.h"

struct rk_converter {
    struct rk_background *thread;
    struct rk_list waiting; /* struct rk_conversion */
    struct rk_conversion *under_way;
    struct rk_prefault prefault; /* for that one */
};

static struct rk_prefault_need need_of(const struct rk_converter *converter)
{
    return (struct rk_prefault_need){.size = converter->under_way->copy_size, .count = 1};
}

static void run(void *work)
{
    struct rk_converter *converter = work;
    converter->under_way->run(converter->under_way);
    while (rk_prefault_step(&converter->prefault, need_of(converter))) {
    }
}

static void begin_next(struct rk_converter *converter)
{
    struct rk_list *first = rk_list_first(&converter->waiting);
    if (converter->under_way != NULL || first == NULL) return;
    converter->under_way = RK_CONTAINER(first, struct rk_conversion, link);
    rk_list_remove(first);
    /* The first step here: warm blocks are the loop's. */
    (void)rk_prefault_step(&converter->prefault, need_of(converter));
    rk_background_run(converter->thread, run, converter);
}

static void on_done(void *context, void *work)
{
    struct rk_converter *converter = context;
    struct rk_conversion *conversion = converter->under_way;
    struct rk_prefault prefault = converter->prefault;
    (void)work;
    converter->under_way = NULL;
    converter->prefault = (struct rk_prefault){0};
    begin_next(converter);
    rk_prefault_end(&prefault);
    conversion->done(conversion);
}

enum rk_status rk_converter_new(struct rk_converter **out, struct event_base *base)
{
    struct rk_converter *converter = rk_calloc(1, sizeof(*converter));
    if (converter == NULL) return RK_ENOMEM;
    rk_list_init(&converter->waiting);
    enum rk_status status = rk_background_new(
        &converter->thread,
        &(struct rk_background_options){base, "convert", converter, on_done});
    if (status == RK_OK)
        *out = converter;
    else
        rk_free(converter);
    return status;
}

void rk_converter_free(struct rk_converter *converter)
{
    if (converter == NULL) return;
    rk_background_free(converter->thread);
    rk_prefault_end(&converter->prefault);
    if (converter->under_way != NULL) converter->under_way->done(converter->under_way);
    rk_list_each_safe (link, &converter->waiting) {
        struct rk_conversion *conversion = RK_CONTAINER(link, struct rk_conversion, link);
        rk_list_remove(link);
        conversion->done(conversion);
    }
    rk_free(converter);
}

void rk_converter_start(struct rk_converter *converter, struct rk_conversion *conversion)
{
    rk_list_push_back(&converter->waiting, &conversion->link);
    begin_next(converter);
}

int64_t rk_converter_live(const struct rk_converter *converter)
{
    return rk_background_live(converter->thread);
}
