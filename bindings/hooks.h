/* hooks.h - the callbacks of a client, on their way to an interpreter. librukun calls them
 * where no interpreter may be entered, so they only leave a record. */
#ifndef RUKUN_BINDINGS_HOOKS_H
#define RUKUN_BINDINGS_HOOKS_H

#include <stdbool.h>

#include "losses.h"

enum { TOKEN_COUNTERS = 251, ENDED_CALLS_MAX = 4 };

/* Clients can share a counter. They are then asked for their tokens together. */
static _Atomic uint32_t token_counters[TOKEN_COUNTERS];

/* The calls that have ended in this thread since it left the interpreter. */
static _Thread_local struct ended_calls {
    rukun_call_info items[ENDED_CALLS_MAX];
    int count;
} ended_calls;

static inline _Atomic uint32_t *token_counter(const rukun_client *client)
{
    return &token_counters[(uintptr_t)client % TOKEN_COUNTERS];
}

static void state_note(void *context, const rukun_connection *connection)
{
    (void)connection;
    loss_note(context, NULL);
}

static void token_note(void *context, rukun_client *client)
{
    atomic_fetch_add(token_counter(client), 1);
    loss_note(context, NULL);
}

/* Every Python client has the hook, because tracing can begin after a client has opened. */
#ifdef SWIGPYTHON
static atomic_bool are_calls_noted = false;
#else
static atomic_bool are_calls_noted = true;
#endif

static void call_note(void *context, const rukun_call_info *call)
{
    (void)context;
    if (!are_calls_noted) return;
    if (ended_calls.count == ENDED_CALLS_MAX) ended_calls.count--;
    ended_calls.items[ended_calls.count++] = *call;
}

/* Sets the callback of rukun_options that is at this offset. */
static void hook_set(rukun_options *opts, size_t offset)
{
    if (offset == offsetof(rukun_options, on_state)) opts->on_state = state_note;
    if (offset == offsetof(rukun_options, on_call)) opts->on_call = call_note;
    if (offset == offsetof(rukun_options, on_token_needed))
        opts->on_token_needed = token_note;
}

#endif
