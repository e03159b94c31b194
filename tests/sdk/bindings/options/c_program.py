"""Generates a C program that tries each member of librukun's option structs."""

import pathlib
import re

#: For each struct: the members that its call requires, and that call with the options `&o`.
#: IS(member) is 1 while that member is tried.
CALLS = {
    "options": ('o.name = "n";', "use_client(&o)"),
    "put_opts": ("", 'rukun_cache_put(client, "c", "k", &one, &o, NULL, &err)'),
    "fill_opts": ("o.ttl_ms = 60000;",
                  'rukun_cache_fill(OUT, client, "c", "k", fill, NULL, &o, &err)'),
    "near_opts": ("", "use_near(&o)"),
    "lock_opts": ('o.owner = "o";', "use_lock(client, &o)"),
    "publish_opts": ('o.unique = "u"; o.replace = IS(delay_max_ms);',
                     'rukun_queue_publish(client, "t", &one, &o, NULL, &err)'),
    "consume_opts": ("", 'rukun_queue_consume(OUT, client, "closed", &o, &err)'),
    "run_opts": ("", 'rukun_queue_run(client, "closed", handle, NULL, &o, &err)'),
    "submit_opts": ("", 'rukun_jobset_submit(client, "t", "s", &one, 1, &o, NULL, &err)'),
    "limit_opts": ("o.rate = 5;", "use_limit(&o)"),
    "quota_opts": ("", 'rukun_quota_set(client, "p", &o, &err)'),
    "topic_opts": ("", 'rukun_queue_configure(client, "t", &o, &err)'),
    "redrive_opts": ("", 'rukun_queue_redrive(client, "t", &o, NULL, &err)'),
    "peek_opts": ("", 'rukun_queue_peek(OUT, client, "t", &o, &err)'),
    "remove_opts": ("", 'rukun_selection_remove(client, &tenant, &o, NULL, &err)'),
    "plan_opts": ("o.rate_max = 5;", 'rukun_tenant_set_plan(client, "t", "a", &o, &err)'),
    "list_opts": ("", 'rukun_schedule_list(OUT, client, NULL, &o, &err)'),
    "schedule_opts": ('o.cron = "@daily";',
                      'rukun_schedule_set(client, "s", "t", &one, &o, NULL, &err)'),
}

_PROLOGUE = r"""
#include <rukun.h>
#include <stdio.h>
#define OUT ((void *)&result) /* the program does not free its results */
static rukun_client *client;
static rukun_error err;
static void *result;
static const rukun_message one = {"1", 1, RUKUN_JSON};
static const rukun_selection tenant = {"t", RUKUN_BY_TENANT, "a"};
static const char *const no_names[] = {NULL};
static rukun_status fill(rukun_filling *f, void *c, rukun_error *e)
{ return rukun_filling_set(f, &one, e); }
static rukun_status handle(rukun_work *w, void *c, rukun_error *e) { return RUKUN_OK; }
static rukun_status use_lock(rukun_client *own, const rukun_lock_opts *o)
{
    rukun_lock *lock = NULL;
    rukun_status status = rukun_lock_acquire(&lock, own, "l", o, &err);
    if (status == RUKUN_OK) status = rukun_lock_release(lock, &err);
    rukun_lock_free(lock);
    return status;
}
static rukun_status use_client(const rukun_options *o)
{
    rukun_client *own = NULL;
    rukun_lock_opts lock;
    rukun_lock_opts_init(&lock);
    lock.owner = "o";
    rukun_status status = rukun_client_open(&own, o, &err);
    if (status == RUKUN_OK) status = use_lock(own, &lock);
    if (status == RUKUN_OK) status = rukun_cache_get(OUT, own, "c", "k", &err);
    rukun_client_free(own);
    return status;
}
static rukun_status use_near(const rukun_near_opts *o)
{
    rukun_near *near = NULL;
    rukun_status status = rukun_near_open(&near, client, "c", o, &err);
    rukun_near_free(near);
    return status;
}
static rukun_status use_limit(const rukun_limit_opts *o)
{
    rukun_limit_result taken;
    return rukun_limit_take(client, "r", o, &taken, &err);
}
static void mark(const char *name, const char *label, rukun_status status)
{
    char text[256];
    int is_fine = status == RUKUN_OK || strcmp(rukun_status_name(status), "forbidden") == 0;
    snprintf(text, sizeof(text), "\"%s\\t%s\\t%s\"", name, label,
             is_fine ? "" : rukun_status_name(status));
    rukun_message value = {text, strlen(text), RUKUN_JSON};
    if (rukun_cache_put(client, NULL, "mark", &value, NULL, NULL, &err) != RUKUN_OK)
        puts(err.message);
}
int main(void)
{
    rukun_error_init(&err);
    if (rukun_client_open(&client, NULL, &err) != RUKUN_OK) return 1;
    mark("", "", use_lock(client, NULL));
"""


def _values(declaration: str) -> dict[str, str]:
    """A member that _init leaves at zero is unset, so "set" shows that it has an effect at all."""
    if declaration.startswith("const char *const *"):
        return {"empty": "no_names"}
    if declaration.startswith("const char *"):
        return {"empty": '""'}
    if "*" in declaration:
        return {}
    return {"zero": "0", "set": "2000" if declaration.endswith("_ms") else "2", "negative": "-1"}


def source(include: pathlib.Path) -> str:
    text = "".join(path.read_text() for path in sorted(include.glob("**/*.h")))
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.DOTALL)
    structs = dict(re.findall(r"struct rukun_(options|\w+_opts) \{(.*?)\}", text, re.DOTALL))
    assert structs.keys() == CALLS.keys()
    lines = [_PROLOGUE]
    for struct, (template, call) in CALLS.items():
        for declaration in map(str.strip, structs[struct].split(";")):
            member = re.split(r"[ *]", declaration)[-1]
            # An empty list of endpoints would reach the default addresses.
            if member in ("", "struct_size", "endpoints") or not _values(declaration):
                continue
            required = re.sub(r"IS\((\w+)\)", lambda found: str(int(found[1] == member)), template)
            tries = [("unset", f"o.{member}")] * 2 + list(_values(declaration).items())
            for label, value in tries:
                is_new = f"o.{member} != 0" if label == "zero" else "1"
                lines.append(f"{{ rukun_{struct} o; rukun_{struct}_init(&o); {required}"
                             f" if ({is_new}) {{ o.{member} = {value};"
                             f' mark("{struct}({member})", "{label}", {call}); }} }}')
    return "\n".join([*lines, 'puts("done"); }'])
