/* rukun.i - the private modules of both bindings, made from the public header.
 *
 * Only what a language cannot say by itself is here: bytes, identifiers, errors, options.
 * The layers over it, python/rukun and lua/rukun, are written by hand; nothing else may
 * use this module. Typemaps match the names of parameters in rukun.h. */
%module rukun

%{
#include "rukun.h"
#include "rukun/async.h"
#include "options.h"
#include "unpack.h"
%}

#if !defined(SWIGPYTHON) && !defined(SWIGLUA)
#error "rukun.i is for Python and Lua"
#endif

#if defined(SWIGLUA)
%{
#include "lua_versions.h"
%}
#endif

#if defined(SWIGPYTHON)
/* A name that is misspelt is an error, not a new attribute. */
%pythonnondynamic;
/* Releasing the GIL here would cost a worker a thread switch per job. */
%nothread rukun_keepalive::~rukun_keepalive;
%nothread rukun_deliveries::~rukun_deliveries;
%nothread rukun_value::~rukun_value;
#endif
%nodefaultctor;

%rename("%(regex:/^(?:rukun_|RUKUN_)(.*)/\\1/)s") "";

/* Options, errors, messages and texts travel as values of the language. */
%ignore rukun_error;
%ignore rukun_options;
%ignore rukun_connection;
%ignore rukun_call_info;
%ignore rukun_lock_opts;
%ignore rukun_publish_opts;
%ignore rukun_consume_opts;
%ignore rukun_put_opts;
%ignore rukun_near_opts;
%ignore rukun_near_stats;
%ignore rukun_message;
%ignore rukun_completions_next;
%ignore rukun_member;
%ignore rukun_list_opts;
%ignore rukun_list_count;
%ignore rukun_list_after;
%ignore rukun_values_at; /* its result would outlive a collected batch */
%ignore rukun_resource;
%ignore rukun_header;
%ignore rukun_follow_up;
%ignore RUKUN_WAIT_FOREVER;
%ignore RUKUN_PRIVATE_FORWARD_OFFSET;
%ignore RUKUN_LEADER_UNKNOWN; /* SWIG would make it an int */
%rename("$ignore", regextarget=1, fullname=1) "^rukun_\\w+_init$";
%rename("$ignore", regextarget=1, fullname=1) "^rukun_\\w+_free$";
%rename("$ignore", regextarget=1, fullname=1) "^rukun_text_\\w+$";
%rename("$ignore", regextarget=1, fullname=1) "^rukun_pending_[^c]\\w+$";
%ignore rukun_pending_context;

/* What a destructor frees needs a body here; in C the types stay opaque. Children retain
 * the client in C, so the order in which a collector frees them does not matter. */
struct rukun_client {};
struct rukun_lock {};
struct rukun_deliveries {};
struct rukun_keepalive {};
struct rukun_value {};
struct rukun_values {};
struct rukun_near {};
struct rukun_completions {};
%extend rukun_client { ~rukun_client() { rukun_client_free($self); } }
%extend rukun_lock { ~rukun_lock() { rukun_lock_free($self); } }
%extend rukun_deliveries { ~rukun_deliveries() { rukun_deliveries_free($self); } }
%extend rukun_keepalive { ~rukun_keepalive() { rukun_keepalive_free($self); } }
%extend rukun_value { ~rukun_value() { rukun_value_free($self); } }
%extend rukun_values { ~rukun_values() { rukun_values_free($self); } }
%extend rukun_near { ~rukun_near() { rukun_near_free($self); } }
%extend rukun_completions { ~rukun_completions() { rukun_completions_free($self); } }
%newobject rukun_delivery_keepalive;

#if defined(SWIGPYTHON)
%include "python/python.i"
%include "python/hooks.i"
%include "python/async.i"
%include "python/follow_ups.i"
%include "python/deliveries.i"
%include "python/values.i"
#else
%include "lua/stopping.i"
%include "lua/lua.i"
%include "lua/bytes.i"
%include "lua/hooks.i"
%include "lua/async.i"
%include "lua/values.i"
%include "lua/json_writer.i"
#endif

/* The bindings divide a large batch themselves, so that `ids` has at most 1000 items. */
%apply (const rukun_follow_up *follow_ups, size_t count) {
    (const rukun_follow_up *messages, size_t count)
};
%typemap(in, numinputs=0) int atomic "$1 = 1;";

%inline %{
/* Identifies the client in the reports of its calls. */
static uint64_t client_address(rukun_client *client)
{
    return (uintptr_t)client;
}

/* Changes whenever the client needs a new token. */
static uint64_t client_token_requests(rukun_client *client)
{
    return atomic_load(token_counter(client));
}
%}

%include "rukun.h"
%include "rukun/lock.h"
%include "rukun/election.h"
%include "rukun/queue.h"
%include "rukun/cache.h"
%include "rukun/near.h"
%include "rukun/async.h"
%include "rukun_private.h"
