/* The OpenAPI description of the HTTP routes that are not operations: raw bytes, events,
 * backups, the status of a node and the web UI. */
#include "api/docs/schema.h"

#include <stdio.h>

/* A parameter of a request or a header of a response. A list of them ends without name. */
struct parameter {
    const char *name;
    const char *in;      /* NULL in a response */
    enum rk_field field; /* whose schema and description it has, if doc is NULL */
    const char *type;
    const char *doc;
    bool is_required;
};

struct response {
    const char *status;
    const char *doc;
    const char *schema; /* a document in JSON or msgpack, or else */
    const char *types[3];
    const struct parameter *headers;
};

struct route {
    const char *path;
    const char *methods[2];
    const char *id; /* the second method gets its own name appended */
    const char *tag;
    const char *summary;
    enum rk_op op; /* that the route calls */
    bool is_open;  /* it needs no credentials */
    const struct parameter *parameters;
    const char *body; /* "" for raw bytes, else the name of a schema */
    struct response responses[2];
};

#define FIELD(name_, in_, field_)                                                          \
    {                                                                                      \
        .name = (name_), .in = (in_), .field = RK_FIELD_##field_                           \
    }
#define PLAIN(name_, in_, type_, doc_)                                                     \
    {                                                                                      \
        .name = (name_), .in = (in_), .type = (type_), .doc = (doc_)                       \
    }
#define TOPIC FIELD("topic", "path", TOPIC)
#define ENTRY                                                                              \
    PLAIN("cache", "path", "string", "Name of the cache; `-` is the unnamed cache."),      \
        FIELD("key", "path", KEY),                                                         \
        PLAIN("If-Match", "header", "string", "ETags or `*`, as in RFC 9110."),            \
        PLAIN("If-None-Match", "header", "string", "ETags or `*`, as in RFC 9110.")
#define POSITION PLAIN("Rukun-Position", NULL, "string", "Read position of this response.")
#define ETAG     PLAIN("ETag", NULL, "string", "Version of the entry, in quotes.")
#define END                                                                                \
    {                                                                                      \
        .name = NULL                                                                       \
    }
#define VALUE_TYPES                                                                        \
    {                                                                                      \
        "application/octet-stream", "application/json", "application/vnd.msgpack"          \
    }

static const struct parameter publish_parameters[] = {
    TOPIC,
    FIELD("Rukun-Priority", "header", MESSAGE_PRIORITY),
    FIELD("Rukun-Delay-Ms", "header", MESSAGE_DELAY_MS),
    FIELD("Rukun-Deliver-At", "header", DELIVER_AT),
    FIELD("Rukun-Ttl-Ms", "header", MESSAGE_TTL_MS),
    FIELD("Rukun-Publish-Id", "header", PUBLISH_ID),
    FIELD("Rukun-Group", "header", MESSAGE_GROUP),
    FIELD("Rukun-Tenant", "header", TENANT),
    PLAIN("Rukun-Headers", "header", "string",
          "Message headers, encoded like a query string. A header can also be sent as "
          "`Rukun-Header-<name>`."),
    END};
static const struct parameter consume_parameters[] = {
    TOPIC, FIELD("wait_ms", "query", WAIT_MS),
    FIELD("visibility_ms", "query", VISIBILITY_MS), FIELD("consumer", "query", CONSUMER),
    END};
static const struct parameter ack_parameters[] = {
    TOPIC, {.name = "id", .in = "query", .field = RK_FIELD_ID, .is_required = true}, END};
static const struct parameter get_parameters[] = {ENTRY, END};
static const struct parameter put_parameters[] = {
    ENTRY,
    FIELD("Rukun-If-Version", "header", IF_VERSION),
    FIELD("Rukun-Ttl-Ms", "header", TTL_MS),
    FIELD("Rukun-Soft-Ttl-Ms", "header", SOFT_TTL_MS),
    FIELD("Rukun-Fill-Token", "header", FILL_TOKEN),
    FIELD("Rukun-Fence", "header", FENCE),
    FIELD("Rukun-Fence-Name", "header", FENCE_NAME),
    END};
static const struct parameter delete_parameters[] = {
    ENTRY, FIELD("Rukun-If-Version", "header", IF_VERSION), END};
static const struct parameter snapshot_parameters[] = {
    PLAIN(
        "confirm", "query", "boolean",
        "With `true`, the backup counts as complete only after `POST /snapshot-confirm`."),
    END};
static const struct parameter diagnosis_parameters[] = {
    PLAIN("scope", "query", "string", "Only these checks: `node`, `cluster` or `data`."),
    PLAIN("full", "query", "boolean", "With `true`, lists are read to their end."), END};
static const struct parameter event_parameters[] = {
    PLAIN("cache", "query", "array", "Send `cache.invalidated` for these caches."),
    PLAIN("topic", "query", "array", "Send `queue.ready` for these topics."),
    PLAIN("lock", "query", "array", "Send `lock.lost` for these locks."),
    PLAIN("session", "query", "string",
          "Send `session.ended` for this session and `lock.lost` for its locks."),
    PLAIN("owner", "query", "string", "Send `lock.lost` for the leases of this owner."),
    PLAIN("position", "query", "string", "Resume after the event with this ID."),
    PLAIN("Last-Event-ID", "header", "string", "Overrides `position`."),
    END};

static const struct parameter position_headers[] = {POSITION, END};
static const struct parameter retry_headers[] = {
    PLAIN("Retry-After", NULL, "integer", "Seconds to wait before a retry."), END};
static const struct parameter put_headers[] = {POSITION, ETAG, END};
static const struct parameter entry_headers[] = {
    POSITION, ETAG, PLAIN("Rukun-Version", NULL, "integer", "Version of the entry."),
    PLAIN("Rukun-Stale", NULL, "boolean", "Present if the soft TTL has expired."), END};
static const struct parameter message_headers[] = {
    POSITION,
    PLAIN("Rukun-Id", NULL, "string", "Delivery ID, for the acknowledgement."),
    PLAIN("Rukun-Message-Id", NULL, "string", "Message ID."),
    PLAIN("Rukun-Attempt", NULL, "integer", "1 for the first delivery."),
    PLAIN("Rukun-Headers", NULL, "string",
          "Message headers that cannot be sent as `Rukun-Header-<name>`, encoded like a "
          "query string."),
    PLAIN("Rukun-Headers-Left-Out", NULL, "integer",
          "Number of message headers that were too long to send."),
    END};

#define CONSUME_RESPONSES                                                                  \
    {                                                                                      \
        {"200", "The message.", NULL, VALUE_TYPES, message_headers},                       \
            {"204", "No message is ready.", .headers = position_headers},                  \
    }
#define HEALTH_RESPONSES                                                                   \
    {                                                                                      \
        {"200", "The node is ready.", .schema = "Health"},                                 \
            {"503", "The node is not ready.", "Health", .headers = retry_headers},         \
    }

/* clang-format off */
static const struct route routes[] = {
    {"/raw/queue/{topic}", {"post", "put"}, "raw.publish", "raw",
     "Publishes the request body as a message.",
     .op = RK_OP_QUEUE_PUBLISH, .parameters = publish_parameters, .body = "",
     .responses = {{"200", "Published.", "queue.publish.reply", .headers = position_headers}}},
    {"/raw/queue/{topic}", {"get"}, "raw.consume.get", "raw",
     "Consumes one message. Prefer POST /raw/consume/{topic}: proxies may repeat a GET.",
     .op = RK_OP_QUEUE_CONSUME, .parameters = consume_parameters,
     .responses = CONSUME_RESPONSES},
    {"/raw/queue/{topic}", {"delete"}, "raw.ack", "raw", "Acknowledges a delivery.",
     .op = RK_OP_QUEUE_ACK, .parameters = ack_parameters,
     .responses = {{"200", "Acknowledged.", "queue.ack.reply", .headers = position_headers}}},
    {"/raw/consume/{topic}", {"post"}, "raw.consume", "raw",
     "Consumes one message and returns it as the response body.",
     .op = RK_OP_QUEUE_CONSUME, .parameters = consume_parameters,
     .responses = CONSUME_RESPONSES},
    {"/raw/cache/{cache}/{key}", {"put", "post"}, "raw.put", "raw",
     "Stores the request body as a cache entry.",
     .op = RK_OP_CACHE_PUT, .parameters = put_parameters, .body = "",
     .responses = {{"200", "Stored.", "cache.put.reply", .headers = put_headers}}},
    {"/raw/cache/{cache}/{key}", {"get", "head"}, "raw.get", "raw",
     "Returns the value of a cache entry as the response body, or 404.",
     .op = RK_OP_CACHE_GET, .parameters = get_parameters,
     .responses = {{"200", "The value.", NULL, VALUE_TYPES, entry_headers},
                   {"304", "If-None-Match matches the entry.", .headers = entry_headers}}},
    {"/raw/cache/{cache}/{key}", {"delete"}, "raw.delete", "raw", "Deletes a cache entry.",
     .op = RK_OP_CACHE_DELETE, .parameters = delete_parameters,
     .responses = {{"200", "The entry was deleted or did not exist.", "cache.delete.reply",
                    .headers = position_headers}}},

    {"/events", {"get"}, "node.events", "node",
     "Streams server-sent events. Needs at least one of cache, topic, lock, session and owner.",
     .parameters = event_parameters,
     .responses = {{"200", "The stream.", .types = {"text/event-stream"}}}},
    {"/snapshot", {"get"}, "node.snapshot", "node",
     "Streams a backup of the cluster. Embedded engine only.",
     .parameters = snapshot_parameters,
     .responses = {{"200", "The backup.", .types = {"application/octet-stream"}}}},
    {"/snapshot-confirm", {"post"}, "node.snapshot_confirm", "node",
     "Records that a backup was stored and verified. Embedded engine only.",
     .responses = {{"202", .doc = "The cluster will report it as its last backup."}}},
    {"/cluster", {"get"}, "node.cluster", "node",
     "Returns the nodes, the groups with their leaders, and the slot map.",
     .responses = {{"200", "The cluster, as this node sees it.", .schema = "cluster.info.reply"}}},
    {"/diagnosis", {"get"}, "node.diagnosis", "node",
     "Returns the problems that the token may see, and the checks that could not run.",
     .parameters = diagnosis_parameters,
     .responses = {{"200", "The diagnosis.", .schema = "Diagnosis"}}},
    {"/raft/state", {"get"}, "node.raft", "node", "Returns the Raft state of this node.",
     .responses = {{"200", "The state of each group.", .schema = "RaftState"}}},
    {"/health", {"get"}, "node.health", "node", "Same as /readyz.",
     .is_open = true, .responses = HEALTH_RESPONSES},
    {"/readyz", {"get"}, "node.ready", "node", "Readiness probe.",
     .is_open = true, .responses = HEALTH_RESPONSES},
    {"/livez", {"get"}, "node.live", "node", "Liveness probe.",
     .is_open = true, .responses = {{"200", "The process is running.", .schema = "Liveness"}}},
    {"/metrics", {"get"}, "node.metrics", "node",
     "Returns Prometheus metrics. Needs no credentials with --public-metrics on.",
     .responses = {{"200", "The metrics.",
                    .types = {"text/plain", "application/openmetrics-text"}}}},
    {"/openapi.json", {"get"}, "node.openapi", "node", "Returns this document.",
     .is_open = true, .responses = {{"200", "The document.", .types = {"application/json"}}}},

    {"/", {"get"}, "ui.root", "ui", "Same as /ui.",
     .is_open = true, .responses = {{"200", "The web UI.", .types = {"text/html"}}}},
    {"/ui", {"get"}, "ui.page", "ui", "Returns the web UI.",
     .is_open = true, .responses = {{"200", "The web UI.", .types = {"text/html"}}}},
    {"/ui/login", {"get"}, "ui.status", "ui", "Returns the login state of the web UI.",
     .is_open = true, .responses = {{"200", "The login state.", .schema = "Login"}}},
    {"/ui/login", {"post"}, "ui.login", "ui",
     "Exchanges a token for a cookie. For the web UI only: the request must be same-origin.",
     .is_open = true, .body = "Credentials",
     .responses = {{"200", "The cookie is set.", .schema = "Login"}}},
    {"/ui/logout", {"post"}, "ui.logout", "ui",
     "Clears the cookie. For the web UI only: the request must be same-origin.",
     .is_open = true, .responses = {{"200", "The cookie is cleared.", .schema = "Login"}}},
};
/* clang-format on */

/* A Parameter Object or, without `in`, a Header Object. */
static json_t *parameter_object(enum rk_op op, const struct parameter *parameter)
{
    json_t *object =
        parameter->in == NULL
            ? json_object()
            : json_pack("{s:s, s:s}", "name", parameter->name, "in", parameter->in);
    json_t *schema;
    if (parameter->doc == NULL) {
        schema = rk_schema_field(op, parameter->field);
        json_object_set(object, "description", json_object_get(schema, "description"));
        json_object_del(schema, "description");
    } else {
        schema = json_pack("{s:s}", "type", parameter->type);
        json_object_set_new(object, "description", json_string(parameter->doc));
        if (strcmp(parameter->type, "array") == 0)
            json_object_set_new(schema, "items", json_pack("{s:s}", "type", "string"));
        if (strcmp(parameter->type, "integer") == 0)
            json_object_set_new(schema, "format", json_string("int64"));
    }
    if (parameter->is_required ||
        (parameter->in != NULL && strcmp(parameter->in, "path") == 0))
        json_object_set_new(object, "required", json_true());
    json_object_set_new(object, "schema", schema);
    return object;
}

static json_t *media_object(const char *type)
{
    if (strcmp(type, "application/octet-stream") == 0)
        return json_pack("{s:{s:s, s:s}}", "schema", "type", "string", "format", "binary");
    if (strstr(type, "text") != NULL)
        return json_pack("{s:{s:s}}", "schema", "type", "string");
    return json_pack("{s:{}}", "schema");
}

static json_t *response_object(const struct response *response, bool has_body)
{
    json_t *object = json_pack("{s:s}", "description", response->doc);
    json_t *headers = json_object();
    for (const struct parameter *at = response->headers; at != NULL && at->name != NULL;
         at++)
        json_object_set_new(headers, at->name, parameter_object(RK_OP_NONE, at));
    if (json_object_size(headers) > 0) json_object_set(object, "headers", headers);
    json_decref(headers);

    json_t *content =
        response->schema != NULL ? rk_schema_content(response->schema) : json_object();
    for (size_t i = 0; i < 3 && response->types[i] != NULL; i++)
        json_object_set_new(content, response->types[i], media_object(response->types[i]));
    if (has_body && json_object_size(content) > 0)
        json_object_set(object, "content", content);
    json_decref(content);
    return object;
}

static json_t *body_object(const char *schema)
{
    static const char bytes[] = "application/octet-stream";
    if (schema[0] != '\0')
        return json_pack("{s:b, s:{s:{s:o}}}", "required", 1, "content", "application/json",
                         "schema", rk_schema_reference("schemas", schema));
    return json_pack("{s:s, s:b, s:{s:o}}", "description",
                     "Stored as is, whatever its Content-Type. The size limit is the "
                     "node's --max-value-bytes, 1 MiB by default.",
                     "required", 1, "content", bytes, media_object(bytes));
}

static json_t *route_object(const struct route *route, const char *method)
{
    char id[48];
    bool is_first = method == route->methods[0];
    snprintf(id, sizeof(id), "%s%s%s", route->id, is_first ? "" : ".",
             is_first ? "" : method);
    json_t *object = json_pack("{s:s, s:s, s:[s]}", "operationId", id, "summary",
                               route->summary, "tags", route->tag);
    if (route->is_open) json_object_set_new(object, "security", json_array());

    json_t *parameters = json_array();
    for (const struct parameter *at = route->parameters; at != NULL && at->name != NULL;
         at++)
        json_array_append_new(parameters, parameter_object(route->op, at));
    if (route->op != RK_OP_NONE) rk_schema_add_call_parameters(parameters, route->op);
    if (json_array_size(parameters) > 0) json_object_set(object, "parameters", parameters);
    json_decref(parameters);
    if (route->body != NULL)
        json_object_set_new(object, "requestBody", body_object(route->body));

    json_t *responses = json_object();
    bool has_body = strcmp(method, "head") != 0;
    for (size_t i = 0; i < 2 && route->responses[i].status != NULL; i++)
        json_object_set_new(responses, route->responses[i].status,
                            response_object(&route->responses[i], has_body));
    json_object_set_new(responses, "default",
                        has_body ? rk_schema_reference("responses", "Problem")
                                 : json_pack("{s:s}", "description", "An error."));
    json_object_set_new(object, "responses", responses);
    return object;
}

void rk_schema_add_routes(json_t *paths)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        const struct route *route = &routes[i];
        if (json_object_get(paths, route->path) == NULL)
            json_object_set_new(paths, route->path, json_object());
        for (size_t j = 0; j < 2 && route->methods[j] != NULL; j++)
            json_object_set_new(json_object_get(paths, route->path), route->methods[j],
                                route_object(route, route->methods[j]));
    }
}
