# Generated from the table of operations by rk_api_docs.
openapi: "3.1.0"
info:
  title: "Rukun"
  version: "1"
  description: "Distributed locks, queues and caches. Any node serves any request. Every path is also served under /v1. Credentials are required once the cluster has a token. String length limits count bytes of UTF-8, and names must not contain NUL. A request body is limited by the node's --max-body-bytes, 8 MiB by default. Later versions may add fields to responses."
security:
  -
    token: []
  -
    certificate: []
  - {}
paths:
  /session/open:
    post:
      operationId: "session.open"
      summary: "Open a session"
      description: "Opens a session: one lease that covers any number of locks. Renew it with `session.keepalive`. When the session expires or is closed, its locks are released.\n\nPermission: `session.open` or `lock.acquire`. Built-in roles: `admin`, `app`."
      tags:
        - "session"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/session.open"
            example:
              ttl_ms: 60000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/session.open"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/session.open.reply"
              example:
                session: "s4-8k2m0c7hx3vd"
                ttl_ms: 60000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.open.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/keepalive:
    post:
      operationId: "session.keepalive"
      summary: "Keep a session alive"
      description: "Restarts the TTL of a session. The leader confirms the renewal with a majority of nodes. Fails with `session_expired` if the session has expired or was closed.\n\nPermission: `session.keepalive` or `lock.acquire`. Built-in roles: `admin`, `app`."
      tags:
        - "session"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/session.keepalive"
            example:
              session: "s4-8k2m0c7hx3vd"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/session.keepalive"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/session.keepalive.reply"
              example:
                ok: true
                ttl_ms: 60000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.keepalive.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/close:
    post:
      operationId: "session.close"
      summary: "Close a session"
      description: "Closes a session, releases its locks and cancels its waiting requests. Fails with `session_expired` if the session has expired or was already closed.\n\nPermission: `session.close` or `lock.acquire`. Built-in roles: `admin`, `app`."
      tags:
        - "session"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/session.close"
            example:
              session: "s4-8k2m0c7hx3vd"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/session.close"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/session.close.reply"
              example:
                closed: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.close.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/list:
    post:
      operationId: "session.list"
      summary: "List sessions"
      description: "Lists open sessions, sorted by ID.\n\nPermission: `session.list`. Built-in roles: `admin`, `observer`."
      tags:
        - "session"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/session.list"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/session.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/session.list.reply"
              example:
                sessions:
                  -
                    session: "s4-8k2m0c7hx3vd"
                    ttl_ms: 60000
                    locks: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/acquire:
    post:
      operationId: "lock.acquire"
      summary: "Acquire a lock"
      description: "Acquires one lock, or several locks atomically. If a lock is not available, the request fails with `held`, or waits in FIFO order for up to `wait_ms` and then fails with `wait_timeout`. A wait that would cause a deadlock fails with `deadlock`.\n\nIf the owner already holds the lock, the request restarts the lease and returns the same fencing token. If it holds the lock in shared mode and requests exclusive mode, the lock is upgraded and gets a new fencing token.\n\nPermission: `lock.acquire`. Built-in roles: `admin`, `app`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.acquire"
            example:
              resource: "orders/42"
              owner: "worker-1"
              lease_ms: 60000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.acquire"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.acquire.reply"
              example:
                granted: true
                fence: 228114529517569
                lease_ms: 60000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.acquire.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/renew:
    post:
      operationId: "lock.renew"
      summary: "Renew a lock"
      description: "Restarts the lease of a held lock. The fencing token does not change. Fails with `not_owner` if the owner no longer holds the lock.\n\nPermission: `lock.renew`. Built-in roles: `admin`, `app`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.renew"
            example:
              resource: "orders/42"
              owner: "worker-1"
              fence: 228114529517569
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.renew"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.renew.reply"
              example:
                renewed: true
                lease_ms: 60000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.renew.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/release:
    post:
      operationId: "lock.release"
      summary: "Release a lock"
      description: "Releases a lock, together with any locks that were acquired in the same request. For a reentrant lock, it decrements the hold count. Fails with `not_owner` if the owner no longer holds the lock, so a late release never affects another owner.\n\nPermission: `lock.release`. Built-in roles: `admin`, `app`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.release"
            example:
              resource: "orders/42"
              owner: "worker-1"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.release"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.release.reply"
              example:
                released: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.release.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/cancel:
    post:
      operationId: "lock.cancel"
      summary: "Cancel a waiting acquire"
      description: "Cancels the `lock.acquire` request that has the given request ID. That request fails with `cancelled`, even if it arrives later. If the lock was already granted, the response reports this and the lock stays held.\n\nPermission: `lock.cancel` or `lock.acquire`. Built-in roles: `admin`, `app`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.cancel"
            example:
              client: "worker-3"
              seq: 7
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.cancel"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.cancel.reply"
              example:
                cancelled: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.cancel.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/check:
    post:
      operationId: "lock.check"
      summary: "Check whether a lock is held"
      description: "Reports whether an owner holds a lock. The lock can expire right after the check, so protect writes with the fencing token.\n\nPermission: `lock.check`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.check"
            example:
              resource: "orders/42"
              owner: "worker-1"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.check"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.check.reply"
              example:
                held: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.check.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/info:
    post:
      operationId: "lock.info"
      summary: "Show the holders and waiters of a lock"
      description: "Returns up to 1000 holders and 1000 waiters. Both lists are empty for a lock that is not in use.\n\nPermission: `lock.info`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.info"
            example:
              resource: "orders/42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.info"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.info.reply"
              example:
                resource: "orders/42"
                mode: "exclusive"
                holders:
                  -
                    owner: "worker-1"
                    mode: "exclusive"
                    fence: 228114529517569
                    lease_left_ms: 58200
                    count: 1
                    granted_at: 1767225600000
                waiters:
                  -
                    owner: "worker-2"
                    mode: "exclusive"
                    waited_ms: 1500
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/list:
    post:
      operationId: "lock.list"
      summary: "List locks"
      description: "Lists the locks that are in use, sorted by name.\n\nPermission: `lock.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.list"
            example:
              prefix: "orders/"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.list.reply"
              example:
                locks:
                  -
                    resource: "orders/42"
                    mode: "exclusive"
                    fence: 228114529517569
                    holders: 1
                    waiters: 1
                    owner: "worker-1"
                    held_ms: 1800
                    waited_ms: 1500
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/break:
    post:
      operationId: "lock.break"
      summary: "Force-release a lock"
      description: "Takes a lock away from its holders, who get a `lock.lost` event. A holder may keep working until it notices, so only fencing tokens make this safe. The holder's `lock_delay_ms` applies, but not its `min_hold_ms`. Without `fence`, it also ends the minimum hold of a holder that has expired or released the lock.\n\nPermission: `lock.break`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.break"
            example:
              resource: "orders/42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.break"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.break.reply"
              example:
                released: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.break.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/graph:
    post:
      operationId: "lock.graph"
      summary: "Show the wait-for graph"
      description: "Returns which owners are waiting for which other owners, as up to 10000 edges.\n\nPermission: `lock.graph`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.graph"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.graph"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.graph.reply"
              example:
                edges:
                  -
                    owner: "worker-2"
                    resource: "orders/42"
                    by: "worker-1"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.graph.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/top:
    post:
      operationId: "lock.top"
      summary: "List the most contended locks"
      description: "Lists locks by number of waiters, highest first. By default, locks without waiters are omitted.\n\nPermission: `lock.top`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "lock"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/lock.top"
            example:
              limit: 10
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.top"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/lock.top.reply"
              example:
                locks:
                  -
                    resource: "orders/42"
                    mode: "exclusive"
                    fence: 228114529517569
                    holders: 1
                    waiters: 1
                    owner: "worker-1"
                    held_ms: 1800
                    waited_ms: 1500
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/history:
    post:
      operationId: "queue.history"
      summary: "Show the last hour of queue statistics"
      description: "Returns the data behind the web UI's charts. Every 5 s, each node samples the totals and the first 40 topics of `queue.top` into its own memory. There are no samples for other topics, or from before the node started.\n\nPermission: `queue.history`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.history"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.history"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.history.reply"
              example:
                now: 1767225602000
                step_ms: 5000
                samples:
                  -
                    at: 1767225600000
                    ready: 1
                    in_flight: 0
                    delayed: 0
                    dead: 0
                    outbox: 0
                    published: 1
                    acked: 0
                    failed: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.history.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/history:
    post:
      operationId: "cache.history"
      summary: "Show the last hour of cache statistics"
      description: "Like `queue.history`, with fields of `cache.stats`, for the totals and the first 10 caches of `cache.top`.\n\nPermission: `cache.history`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.history"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.history"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.history.reply"
              example:
                now: 1767225602000
                step_ms: 5000
                samples:
                  -
                    at: 1767225600000
                    entries: 1
                    bytes: 352
                    hits: 4
                    misses: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.history.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/access_key:
    post:
      operationId: "token.access_key"
      summary: "Get a token's AWS access key"
      description: "Returns the access key pair with which AWS clients act as the token on the SQS port. The pair is valid for as long as the token's secret, and the same request returns it again. The nodes need `--sqs-key-file`. For another token, or after a login by certificate, the caller must be allowed to rotate the token.\n\nPermission: any valid token. Recorded in the audit log."
      tags:
        - "token"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/token.access_key"
            example:
              name: "shop"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/token.access_key"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/token.access_key.reply"
              example:
                access_key_id: "RK5D0C81E37A94F2B60C1D8E35-shop"
                secret_access_key: "exampleexampleexampleexampleexampleexampleexample345"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.access_key.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/watch:
    post:
      operationId: "queue.watch"
      summary: "Wait for the cancellation of a job"
      description: "Responds as soon as a message is deleted, purged, expired or acknowledged. A worker uses it to stop a running handler. A rule that allows `queue.consume` also allows this operation.\n\nPermission: `queue.watch`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.watch"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              wait_ms: 20000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.watch"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.watch.reply"
              example:
                gone: true
                state: "done"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.watch.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/publish:
    post:
      operationId: "queue.publish"
      summary: "Publish messages"
      description: "Adds one message or a batch to a topic, and creates the topic if necessary. Fails with `busy` if the topic has reached its `messages_max` or `bytes_max`. If the topic has subscriptions, the messages go to the subscribers instead.\n\nPermission: `queue.publish`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
        -
          "$ref": "#/components/parameters/traceparent"
        -
          "$ref": "#/components/parameters/tracestate"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.publish"
            example:
              topic: "mail"
              data:
                to: "ada@example.com"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.publish"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
              example:
                ok: true
                id: "mag7rrqpt4kjmdof34ahahox4oi"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/consume:
    post:
      operationId: "queue.consume"
      summary: "Receive messages"
      description: "Delivers ready messages and hides them from other consumers for the visibility timeout. A message that is not acknowledged in that time is redelivered. If no message is ready, or the topic is paused or does not exist, the response is `{\"message\": null}`, or `{\"messages\": []}` with `max`. A JSON response omits a message that has no JSON form, and the node nacks that delivery with the reason.\n\nPermission: `queue.consume`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.consume"
            example:
              topic: "mail"
              consumer: "worker-1"
              wait_ms: 20000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.consume"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.consume.reply"
              example:
                id: "dag7rrqpt4kjmdof34ahagakfoytq"
                message_id: "mag7rrqpt4kjmdof34ahahox4oi"
                message:
                  to: "ada@example.com"
                attempt: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.consume.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/ack:
    post:
      operationId: "queue.ack"
      summary: "Acknowledge messages"
      description: "Marks deliveries as processed and removes their messages. An ack after the visibility timeout still succeeds until the message is redelivered. After that it fails with `stale_delivery`. If the message no longer exists, it fails with `gone`.\n\nPermission: `queue.ack`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.ack"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              value: "sent"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.ack"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.ack.reply"
              example:
                ack: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.ack.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/nack:
    post:
      operationId: "queue.nack"
      summary: "Report failed deliveries"
      description: "Marks deliveries as failed. Each message is redelivered after a delay. A message that has reached the topic's `deliveries_max` moves to its dead-letter queue: `<topic>/dead`, or the topic's `dead_topic`.\n\nPermission: `queue.nack`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.nack"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              dead: true
              reason: "unknown recipient"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.nack"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.nack.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.nack.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/extend:
    post:
      operationId: "queue.extend"
      summary: "Extend the visibility timeout"
      description: "Restarts the visibility timeout of deliveries, so that a long job is not redelivered.\n\nPermission: `queue.extend`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.extend"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              visibility_ms: 120000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.extend"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.extend.reply"
              example:
                ok: true
                visibility_ms: 120000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.extend.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/peek:
    post:
      operationId: "queue.peek"
      summary: "Browse messages"
      description: "Returns messages in publish order without delivering them. Large messages can make a page shorter than `limit`. Fails with `not_found` if the topic does not exist, and with `gone` if the message that `after` refers to was removed.\n\nPermission: `queue.peek`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.peek"
            example:
              topic: "mail"
              limit: 10
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.peek"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.peek.reply"
              example:
                messages:
                  -
                    id: "mag7rrqpt4kjmdof34ahahox4oi"
                    message_id: "mag7rrqpt4kjmdof34ahahox4oi"
                    message:
                      to: "ada@example.com"
                    state: "ready"
                    attempt: 0
                    published_at: 1797784937282
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.peek.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/info:
    post:
      operationId: "queue.info"
      summary: "Show the state and settings of a topic"
      description: "Returns the message counts of a topic and the settings that `queue.configure` changes. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.info`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.info"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.info"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.info.reply"
              example:
                topic: "mail"
                ready: 1
                delayed: 0
                in_flight: 0
                dead: 0
                bytes: 352
                paused: false
                visibility_ms: 60000
                deliveries_max: 5
                retry_ms: 1000
                retry_max_ms: 300000
                dedup_ms: 300000
                ttl_ms: 0
                messages_max: 0
                bytes_max: 0
                keep_ms: 3600000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/delete:
    post:
      operationId: "queue.delete"
      summary: "Delete messages"
      description: "Deletes messages in any state, including in-flight and dead-lettered ones. Fails with `gone` if the message no longer exists.\n\nPermission: `queue.delete`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.delete"
            example:
              id: "mag7rrqpt4kjmdof34ahahox4oi"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.delete"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.delete.reply"
              example:
                deleted: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/list:
    post:
      operationId: "queue.list"
      summary: "List topics"
      description: "Lists topics, sorted by name. A dead-letter queue appears as the topic `<topic>/dead`.\n\nPermission: `queue.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.list"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.list.reply"
              example:
                topics:
                  -
                    topic: "mail"
                    messages: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/stats:
    post:
      operationId: "queue.stats"
      summary: "Show queue statistics"
      description: "Returns the counters of one topic, or the totals of all topics. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.stats`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.stats"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.stats"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.stats.reply"
              example:
                topic: "mail"
                ready: 1
                delayed: 0
                in_flight: 0
                dead: 0
                bytes: 352
                published: 1
                delivered: 0
                acked: 0
                failed: 0
                expired: 0
                durability: "fsync on a majority"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.stats.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/configure:
    post:
      operationId: "queue.configure"
      summary: "Configure a topic"
      description: "Changes the settings of a topic, and creates the topic if necessary. Omitted settings keep their current values. The defaults are the values of a new topic.\n\nPermission: `queue.configure`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.configure"
            example:
              topic: "mail"
              visibility_ms: 60000
              deliveries_max: 5
              keep_ms: 3600000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.configure"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.configure.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.configure.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/pause:
    post:
      operationId: "queue.pause"
      summary: "Pause a topic, a tenant or a group"
      description: "Stops delivery, and creates the topic if necessary. Publishing and acknowledging still work, and running jobs finish. Paused messages keep their order and use no attempt. They still expire, and count toward the topic's limits. A pause never shortens an earlier one.\n\nPermission: `queue.pause`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.pause"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.pause"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.pause.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.pause.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/resume:
    post:
      operationId: "queue.resume"
      summary: "Resume a topic, a tenant or a group"
      description: "Ends the one pause that the request names. Without `tenant` or `group`, that is the pause of the whole topic. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.resume`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.resume"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.resume"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.resume.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.resume.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/purge:
    post:
      operationId: "queue.purge"
      summary: "Delete all messages of a topic"
      description: "Deletes all ready, delayed and in-flight messages, and those that wait for the topic in outboxes. The topic keeps its settings and its dead-letter queue.\n\nPermission: `queue.purge`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.purge"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.purge"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.purge.reply"
              example:
                ok: true
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.purge.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/redrive:
    post:
      operationId: "queue.redrive"
      summary: "Requeue dead-lettered messages"
      description: "Moves messages from a dead-letter queue back to a topic, oldest first, and gives them a new set of `deliveries_max` attempts. It skips in-flight messages. If the destination is full, a move within a topic or `{tag}` stops, and other messages wait in the relay. It also stops at a dead letter whose source the token may not redrive to, and fails with `forbidden` if it has moved nothing. Without `to`, the response waits up to a second for the relay.\n\nPermission: `queue.redrive`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.redrive"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.redrive"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.redrive.reply"
              example:
                ok: true
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.redrive.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/drop:
    post:
      operationId: "queue.drop"
      summary: "Delete a topic"
      description: "Deletes a topic with its messages, dead-letter queue, job history, settings, plans and pauses, and discards the messages that wait for it in outboxes. If the topic is an SQS queue or an SNS topic, that is deleted too. The request also succeeds if the topic does not exist.\n\nPermission: `queue.drop`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.drop"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.drop"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.drop.reply"
              example:
                ok: true
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.drop.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/top:
    post:
      operationId: "queue.top"
      summary: "List the largest topics"
      description: "Lists topics with their statistics: first the topics with the largest backlog, then those with the most traffic.\n\nPermission: `queue.top`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.top"
            example:
              limit: 10
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.top"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.top.reply"
              example:
                topics:
                  -
                    topic: "mail"
                    ready: 1
                    delayed: 0
                    in_flight: 0
                    dead: 0
                    bytes: 352
                    oldest_ms: 1200
                    published: 1
                    delivered: 0
                    acked: 0
                    failed: 0
                    expired: 0
                    paused: false
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/table:
    post:
      operationId: "queue.table"
      summary: "List topics with statistics"
      description: "Lists topics with their statistics, sorted by name.\n\nPermission: `queue.table`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.table"
            example:
              prefix: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.table"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.table.reply"
              example:
                topics:
                  -
                    topic: "mail"
                    ready: 1
                    delayed: 0
                    in_flight: 0
                    dead: 0
                    bytes: 352
                    oldest_ms: 1200
                    published: 1
                    delivered: 0
                    acked: 0
                    failed: 0
                    expired: 0
                    paused: false
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.table.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/job:
    post:
      operationId: "queue.job"
      summary: "Show the status of a message"
      description: "Returns the state of one message. If the topic has `keep_ms` set, the response includes the consumer, progress, result and failed attempts, and it stays available for that long after the job ends. Fails with `not_found` if there is no message and no record.\n\nPermission: `queue.job`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.job"
            example:
              id: "mag7rrqpt4kjmdof34ahahox4oi"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.job"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.job.reply"
              example:
                topic: "mail"
                state: "done"
                attempts: 1
                failures: 0
                published_at: 1797784937282
                consumer: "worker-1"
                taken_at: 1797784937310
                ended_at: 1797784938055
                progress:
                  percent: 50
                result: "sent"
                revision: "5d1c0e7a92b4f368"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.job.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/progress:
    post:
      operationId: "queue.progress"
      summary: "Report the progress of a job"
      description: "Records a progress value for `queue.job` to return. Unless the topic has `keep_ms` set, the value is kept only until the job ends. This does not extend the visibility timeout.\n\nPermission: `queue.progress`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.progress"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              value:
                percent: 50
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.progress"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.progress.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.progress.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/subscribe:
    post:
      operationId: "queue.subscribe"
      summary: "Copy a topic's messages to another topic"
      description: "From now on, each message that is published to `topic` and matches `filter` is copied to `to`. While a topic has subscriptions, it stores no new messages itself. Subscribing again replaces the filter. A cycle of subscriptions and `dead_topic` settings is rejected.\n\nPermission: `queue.subscribe`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.subscribe"
            example:
              topic: "orders"
              to: "billing"
              filter:
                region: "eu"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.subscribe"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.subscribe.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.subscribe.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/unsubscribe:
    post:
      operationId: "queue.unsubscribe"
      summary: "Remove a subscription"
      description: "Stops copying new messages. Copies of earlier messages are still delivered. After its last subscription is removed, the topic stores its messages again.\n\nPermission: `queue.unsubscribe`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.unsubscribe"
            example:
              topic: "orders"
              to: "billing"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.unsubscribe"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.unsubscribe.reply"
              example:
                ok: true
                deleted: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.unsubscribe.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/subscriptions:
    post:
      operationId: "queue.subscriptions"
      summary: "List subscriptions"
      description: "Lists subscriptions, ordered by source topic and destination.\n\nPermission: `queue.subscriptions`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.subscriptions"
            example:
              topic: "orders"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.subscriptions"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.subscriptions.reply"
              example:
                subscriptions:
                  -
                    topic: "orders"
                    to: "billing"
                    filter:
                      region: "eu"
                    created_at: 1767225600000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.subscriptions.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/tenants:
    post:
      operationId: "queue.tenants"
      summary: "List the tenants of a topic"
      description: "Lists the tenants that have messages in a topic, the largest first. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.tenants`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.tenants"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.tenants"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.tenants.reply"
              example:
                tenants:
                  -
                    tenant: ""
                    ready: 1
                    delayed: 0
                    in_flight: 0
                    bytes: 352
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.tenants.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/consumers:
    post:
      operationId: "queue.consumers"
      summary: "List the consumers of a topic"
      description: "Lists up to 1000 consumers that are long polling on the topic or sent a `queue.consume` in the last minute, through any node. The topic need not exist. The list is kept in memory and lags by about a second, also after a leader change.\n\nPermission: `queue.consumers`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.consumers"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.consumers"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.consumers.reply"
              example:
                consumers:
                  -
                    consumer: "mailer.4127"
                    address: "10.0.3.7"
                    waiting: 1
                    last_seen_at: 1767225600000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.consumers.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/outbox:
    post:
      operationId: "queue.outbox"
      summary: "Show messages on their way to other topics"
      description: "Lists the destinations for which a topic has copies, follow-up messages or dead letters waiting. A count that does not fall means that the destination is full or unavailable.\n\nPermission: `queue.outbox`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.outbox"
            example:
              topic: "orders"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.outbox"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.outbox.reply"
              example:
                outboxes: []
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.outbox.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /limit/take:
    post:
      operationId: "limit.take"
      summary: "Take tokens from a rate limiter"
      description: "Takes `cost` tokens from the named limiter if it has that many. A limiter holds up to `burst` tokens and regains `rate` tokens every `per_ms`. A denial is a normal response and takes nothing. A limiter that refills within a minute is kept in the leader's memory, so each leader change allows up to one extra burst. Slower ones are replicated.\n\nPermission: `limit.take`. Built-in roles: `admin`, `app`."
      tags:
        - "limit"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/limit.take"
            example:
              name: "api/user-42"
              rate: 100
              per_ms: 60000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/limit.take"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/limit.take.reply"
              example:
                allowed: true
                remaining: 99
                retry_after_ms: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/limit.take.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /quota/set:
    post:
      operationId: "quota.set"
      summary: "Create or change a quota"
      description: "Limits what all topics, caches and locks under a name prefix hold together. A write that would exceed the quota fails with `full`. Data that exists already is kept. The request replaces both limits. A quota without limits only measures usage.\n\nPermission: `quota.set`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "quota"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/quota.set"
            example:
              prefix: "billing/"
              bytes_max: 104857600
              objects_max: 100000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/quota.set"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/quota.set.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/quota.set.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /quota/list:
    post:
      operationId: "quota.list"
      summary: "List quotas"
      description: "Lists quotas with their usage, in order of prefix, and who holds the node's memory.\n\nPermission: `quota.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "quota"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/quota.list"
            example:
              prefix: "billing/"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/quota.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/quota.list.reply"
              example:
                quotas:
                  -
                    prefix: "billing/"
                    bytes_max: 104857600
                    objects_max: 100000
                    bytes: 0
                    objects: 0
                    waiting_bytes: 0
                    waiting_objects: 0
                memory:
                  -
                    prefix: "billing/"
                    bytes: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/quota.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /quota/delete:
    post:
      operationId: "quota.delete"
      summary: "Delete a quota"
      description: "Removes a quota. The data under its prefix is kept.\n\nPermission: `quota.delete`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "quota"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/quota.delete"
            example:
              prefix: "billing/"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/quota.delete"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/quota.delete.reply"
              example:
                ok: true
                deleted: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/quota.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/get:
    post:
      operationId: "cache.get"
      summary: "Read entries"
      description: "Reads one entry or several. A missing key is not an error.\n\nWith `fill_ms`, a read of a single key prevents a cache stampede. If the entry is missing or stale, one client gets a fill token and computes the value. Other clients get the stale value, or wait up to `wait_ms` for the new one.\n\nPermission: `cache.get`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.get"
            example:
              cache: "users"
              key: "42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.get"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.get.reply"
              example:
                found: true
                value:
                  name: "Ada"
                version: 7
                ttl_ms: 598200
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.get.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/put:
    post:
      operationId: "cache.put"
      summary: "Store entries"
      description: "Creates or replaces an entry, and creates the cache if necessary. A full cache evicts other entries. An entry that is larger than one eighth of a data group's share of the cache fails with `too_large`.\n\nPermission: `cache.put`. Built-in roles: `admin`, `app`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.put"
            example:
              cache: "users"
              key: "42"
              value:
                name: "Ada"
              ttl_ms: 600000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.put"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
              example:
                ok: true
                version: 7
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/delete:
    post:
      operationId: "cache.delete"
      summary: "Delete entries"
      description: "Deletes one entry or several, and invalidates their fill tokens. A missing key is not an error.\n\nPermission: `cache.delete`. Built-in roles: `admin`, `app`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.delete"
            example:
              cache: "users"
              key: "42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.delete"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.delete.reply"
              example:
                deleted: true
                version: 9
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/touch:
    post:
      operationId: "cache.touch"
      summary: "Set the TTL of an entry"
      description: "Sets a new TTL. The value, the version and the soft TTL do not change.\n\nPermission: `cache.touch`. Built-in roles: `admin`, `app`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.touch"
            example:
              cache: "users"
              key: "42"
              ttl_ms: 3600000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.touch"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.touch.reply"
              example:
                touched: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.touch.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/add:
    post:
      operationId: "cache.add"
      summary: "Increment a counter"
      description: "Atomically adds to a signed 64-bit integer, and creates the entry if necessary. Fails with `not_acceptable` if the entry is not an integer, and with `out_of_bounds` on overflow.\n\nPermission: `cache.add`. Built-in roles: `admin`, `app`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.add"
            example:
              key: "visits"
              delta: 1
              ttl_ms: 60000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.add"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.add.reply"
              example:
                value: 1
                version: 12
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.add.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/invalidate:
    post:
      operationId: "cache.invalidate"
      summary: "Clear a cache"
      description: "Deletes all entries of a cache, or those with a key prefix or a tag. The cache keeps its settings.\n\nPermission: `cache.invalidate`. Built-in roles: `admin`, `app`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.invalidate"
            example:
              cache: "users"
              prefix: "4"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.invalidate"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.invalidate.reply"
              example:
                ok: true
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.invalidate.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/configure:
    post:
      operationId: "cache.configure"
      summary: "Configure a cache"
      description: "Changes the settings of a cache, and creates the cache if necessary. Omitted settings keep their current values. The defaults are the values of a new cache.\n\nPermission: `cache.configure`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.configure"
            example:
              cache: "users"
              bytes_max: 94371840
              ttl_ms: 3600000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.configure"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.configure.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.configure.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/stats:
    post:
      operationId: "cache.stats"
      summary: "Show cache statistics"
      description: "Returns the counters of one cache, or the totals of all caches. All counters are 0 for a cache that does not exist.\n\nPermission: `cache.stats`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.stats"
            example:
              cache: "users"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.stats"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.stats.reply"
              example:
                entries: 1
                bytes: 352
                bytes_max: 94371840
                hits: 1
                misses: 0
                evicted: 0
                expired: 0
                policy: "s3fifo"
                node: "n1"
                durability: "fsync on a majority"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.stats.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/drop:
    post:
      operationId: "cache.drop"
      summary: "Delete a cache"
      description: "Deletes a cache with its entries and settings.\n\nPermission: `cache.drop`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.drop"
            example:
              cache: "users"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.drop"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.drop.reply"
              example:
                ok: true
                count: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.drop.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/top:
    post:
      operationId: "cache.top"
      summary: "List the largest caches"
      description: "Lists caches with their statistics, largest first.\n\nPermission: `cache.top`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.top"
            example:
              limit: 10
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.top"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.top.reply"
              example:
                caches:
                  -
                    cache: "users"
                    entries: 1
                    bytes: 352
                    bytes_max: 94371840
                    hits: 1
                    misses: 0
                    fills: 0
                    evicted: 0
                    expired: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/set:
    post:
      operationId: "schedule.set"
      summary: "Create or replace a schedule"
      description: "Publishes one message to a topic at each firing time. The message has the headers `rukun-schedule` and `rukun-scheduled-at` (Unix milliseconds). Setting a schedule again with the same timing keeps its next firing time, and never resumes it. The caller also needs `queue.publish` for the topic.\n\nPermission: `schedule.set`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.set"
            example:
              name: "nightly-report"
              cron: "30 2 * * *"
              timezone: "Europe/Berlin"
              topic: "reports"
              data:
                kind: "sales"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.set"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.set.reply"
              example:
                ok: true
                next_at: 1798335000000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.set.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/list:
    post:
      operationId: "schedule.list"
      summary: "List schedules"
      description: "Lists schedules, sorted by name. A page ends early after 1 MiB of message data.\n\nPermission: `schedule.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.list"
            example:
              prefix: "nightly"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.list.reply"
              example:
                schedules:
                  -
                    name: "nightly-report"
                    cron: "30 2 * * *"
                    timezone: "Europe/Berlin"
                    topic: "reports"
                    data:
                      kind: "sales"
                    missed: "once"
                    overlap: "allow"
                    paused: false
                    next_at: 1798335000000
                    fired: 0
                    skipped: 0
                    blocked: false
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/pause:
    post:
      operationId: "schedule.pause"
      summary: "Pause a schedule"
      description: "Stops a schedule from firing until it is resumed. A firing that is already in flight can still arrive. Fails with `not_found` if the schedule does not exist.\n\nPermission: `schedule.pause`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.pause"
            example:
              name: "nightly-report"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.pause"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.pause.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.pause.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/resume:
    post:
      operationId: "schedule.resume"
      summary: "Resume a schedule"
      description: "Continues with the next firing time in the future. Times that passed during the pause never fire. Fails with `not_found` if the schedule does not exist.\n\nPermission: `schedule.resume`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.resume"
            example:
              name: "nightly-report"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.resume"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.resume.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.resume.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/run:
    post:
      operationId: "schedule.run"
      summary: "Run a schedule now"
      description: "Publishes the schedule's message once, even if the schedule is paused. Its firing times do not change. The caller also needs `queue.publish` for the schedule's topic.\n\nPermission: `schedule.run`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.run"
            example:
              name: "nightly-report"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.run"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.run.reply"
              example:
                ok: true
                id: "mag7rrqpt4kjmdof34ahahox4oi"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.run.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /schedule/delete:
    post:
      operationId: "schedule.delete"
      summary: "Delete a schedule"
      description: "Deletes a schedule. The messages that it has published stay in their topic.\n\nPermission: `schedule.delete`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "schedule"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/schedule.delete"
            example:
              name: "nightly-report"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/schedule.delete"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/schedule.delete.reply"
              example:
                ok: true
                deleted: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/schedule.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/info:
    post:
      operationId: "cluster.info"
      summary: "Show the cluster"
      description: "Returns the nodes, the Raft groups with their leaders, and the slot map, as the responding node sees them. The example shows one node with one data group.\n\nPermission: any valid token."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.info"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.info"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.info.reply"
              example:
                cluster: "a787fe1a6ba2cf12c626ed6488c4a1b2"
                history: "3d006a98538caa4b"
                quorum: true
                map_version: 1
                engine: "embedded"
                durability: "fsync on a majority"
                version: "0.9.0"
                members_version: 1
                reconciled: true
                placement: "together"
                placement_reason: "spreading would not help at this load"
                nodes:
                  -
                    name: "n1"
                    number: 1
                    http: "10.0.0.1:7400"
                    rpc: "10.0.0.1:7500"
                    peer: "10.0.0.1:7600"
                    role: "voter"
                    up: true
                    damaged: false
                    memory: "calm"
                    disk: "calm"
                    memory_used: 1421312
                    memory_bound: 4294967296
                    disk_free: 77892952064
                    disk_size: 270553174016
                    disk_bound: 33554432
                    behind: 0
                    knows_version: 6
                    clock_ms: 0
                    health: "ok"
                    can_stop: false
                    stop_risk: "the remaining voters would not form a majority (0 of 1): add a voter first"
                groups:
                  -
                    id: 0
                    leader: "n1"
                    term: 1
                    machine_version: 16
                  -
                    id: 1
                    leader: "n1"
                    term: 1
                    machine_version: 16
                slots:
                  -
                    - 0
                    - 4095
                    - 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/add:
    post:
      operationId: "cluster.add"
      summary: "Add a node"
      description: "Adds a node as a learner, which replicates data but does not vote. Start the node with an empty data directory, and call `cluster.promote` to make it a voter. A cluster has at most 7 nodes.\n\nPermission: `cluster.add`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.add"
            example:
              name: "n4"
              peer: "10.0.0.4:7600"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.add"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.add.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.add.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/promote:
    post:
      operationId: "cluster.promote"
      summary: "Promote a learner"
      description: "Makes a learner a voter as soon as it has caught up. It has no effect on a voter.\n\nPermission: `cluster.promote`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.promote"
            example:
              name: "n4"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.promote"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.promote.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.promote.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/remove:
    post:
      operationId: "cluster.remove"
      summary: "Remove a node"
      description: "Removes a node. The node transfers its leaderships, leaves every group and stops serving requests. The request is rejected unless a majority of the remaining voters acknowledges entries. The last voter cannot be removed.\n\nPermission: `cluster.remove`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.remove"
            example:
              name: "n4"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.remove"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.remove.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.remove.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/replace:
    post:
      operationId: "cluster.replace"
      summary: "Replace a node that lost its data"
      description: "Allows a node to rejoin under its old name with an empty data directory and a new Raft ID. The old node stops voting immediately, so the request is rejected unless the other voters that acknowledge entries form a majority.\n\nPermission: `cluster.replace`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.replace"
            example:
              name: "n4"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.replace"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.replace.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.replace.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/transfer:
    post:
      operationId: "cluster.transfer"
      summary: "Transfer leadership"
      description: "Transfers the leadership of one Raft group or of all groups. Automatic balancing leaves the new leader in place for ten minutes.\n\nPermission: `cluster.transfer`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "cluster"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cluster.transfer"
            example:
              group: 1
              to: "n1"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cluster.transfer"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.transfer.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.transfer.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/create:
    post:
      operationId: "token.create"
      summary: "Create a token"
      description: "Creates an access token with a role. The first token must have the role `admin` and no expiry, and by default it turns authentication on. The new token cannot have more permissions, higher limits or a later expiry than the caller's. A cluster has at most 10000 tokens.\n\nPermission: `token.create`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "token"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/token.create"
            example:
              name: "shop"
              role: "app"
              limits: "calls=500"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/token.create"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/token.create.reply"
              example:
                token: "shop.exampleexampleexampleexampleexampleexampleexample234"
                hash: "93affcf390c0b87eae58be8ac08f0ea316a25a3f5eb2894f7dd30d5b286c4cd0"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.create.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/list:
    post:
      operationId: "token.list"
      summary: "List tokens"
      description: "Lists tokens without their secrets, sorted by name.\n\nPermission: `token.list`. Built-in roles: `admin`."
      tags:
        - "token"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/token.list"
            example:
              prefix: "shop"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/token.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/token.list.reply"
              example:
                tokens:
                  -
                    name: "shop"
                    role: "app"
                    created_at: 1797784937282
                    limits: "calls=500"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/rotate:
    post:
      operationId: "token.rotate"
      summary: "Rotate a token"
      description: "Gives a token a new secret and restarts its lifetime. The previous secret stays valid for a grace period. The token cannot have more permissions, higher limits or a later expiry than the caller's.\n\nPermission: `token.rotate`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "token"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/token.rotate"
            example:
              name: "shop"
              ttl_ms: 3600000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/token.rotate"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/token.rotate.reply"
              example:
                token: "shop.exampleexampleexampleexampleexampleexampleexample567"
                hash: "c43cf90f75e247c524d154a59cff949a17eca990459b93bb3884a2b84215531a"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.rotate.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/revoke:
    post:
      operationId: "token.revoke"
      summary: "Revoke a token"
      description: "Deletes a token and closes the connections that use it. The caller must have every permission of the token. The last `admin` token without an expiry cannot be revoked.\n\nPermission: `token.revoke`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "token"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/token.revoke"
            example:
              name: "shop"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/token.revoke"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/token.revoke.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.revoke.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/set:
    post:
      operationId: "role.set"
      summary: "Create or replace a role"
      description: "Sets the rules of a role. A change applies immediately, also to waiting requests. The caller must have every permission of the role, before and after the change. Built-in roles cannot be changed. A cluster has at most 1000 roles.\n\nPermission: `role.set`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "role"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/role.set"
            example:
              name: "mailer"
              rules:
                - "queue.* mail"
                - "cache.get users/"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/role.set"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/role.set.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.set.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/list:
    post:
      operationId: "role.list"
      summary: "List roles"
      description: "Lists custom roles, sorted by name. The built-in roles are not included.\n\nPermission: `role.list`. Built-in roles: `admin`."
      tags:
        - "role"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/role.list"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/role.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/role.list.reply"
              example:
                roles:
                  -
                    name: "mailer"
                    rules:
                      - "queue.* mail"
                      - "cache.get users/"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/delete:
    post:
      operationId: "role.delete"
      summary: "Delete a role"
      description: "Deletes a custom role. The request is rejected while a token has the role. The caller must have every permission of the role.\n\nPermission: `role.delete`. Built-in roles: `admin`. Recorded in the audit log."
      tags:
        - "role"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/role.delete"
            example:
              name: "mailer"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/role.delete"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/role.delete.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /audit/list:
    post:
      operationId: "audit.list"
      summary: "Read the audit log"
      description: "Lists audit entries, newest first. Auditing starts when authentication is enabled.\n\nPermission: `audit.list`. Built-in roles: `admin`."
      tags:
        - "audit"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/audit.list"
            example:
              prefix: "lock."
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/audit.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/audit.list.reply"
              example:
                notes:
                  -
                    at: 1797784937282
                    token: "root"
                    operation: "lock.break"
                    name: "orders/42"
                    from: "10.0.0.7:51872"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/audit.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/return:
    post:
      operationId: "queue.return"
      summary: "Requeue unprocessed messages"
      description: "Makes delivered messages ready again. The delivery counts neither as a failure nor toward `deliveries_max`. Use it to snooze a job, or for prefetched messages when a consumer shuts down.\n\nPermission: `queue.return`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.return"
            example:
              ids:
                - "dag7rrqpt4kjmdof34ahagakfoytq"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.return"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.return.reply"
              example:
                ok: true
                results:
                  -
                    id: "dag7rrqpt4kjmdof34ahagakfoytq"
                    ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.return.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/discard_lost:
    post:
      operationId: "queue.discard_lost"
      summary: "Delete the lost messages of a topic"
      description: "Deletes the messages that no node can read from disk, and which therefore block the topic with the error `corrupt`. It covers the topic, its dead-letter queue and its outboxes. All other messages stay.\n\nPermission: `queue.discard_lost`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.discard_lost"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.discard_lost"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.discard_lost.reply"
              example:
                ok: true
                count: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.discard_lost.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/find:
    post:
      operationId: "queue.find"
      summary: "Search topics"
      description: "Searches topics by name and ranks the matches. The node uses its local state, which can lag behind the leader. Each request scans only part of the topics: repeat it with `after` until the response has none, then merge the results.\n\nPermission: `queue.find`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.find"
            example:
              contains: "mai"
              sort: "ready"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.find"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.find.reply"
              example:
                topics:
                  -
                    topic: "mail"
                    ready: 1
                    in_flight: 0
                    delayed: 0
                    dead: 0
                    bytes: 352
                    memory_bytes: 352
                    disk_bytes: 0
                    disk_messages: 0
                    published: 1
                    acked: 0
                    failed: 0
                    paused: false
                    below: "1:mail"
                matched: 1
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.find.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/list:
    post:
      operationId: "cache.list"
      summary: "List caches"
      description: "Lists caches with their statistics, sorted by name. The node uses its local state, which can lag behind the leader. Repeat the request with `after` until the response has none.\n\nPermission: `cache.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.list"
            example: {}
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.list.reply"
              example:
                caches:
                  -
                    cache: "users"
                    entries: 1
                    bytes: 352
                    bytes_max: 94371840
                    hits: 1
                    misses: 0
                    evicted: 0
                    expired: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/find:
    post:
      operationId: "cache.find"
      summary: "Search the keys of a cache"
      description: "Scans keys in no particular order. The node uses its local state, which can lag behind the leader. Each request scans only part of the cache: repeat it with `after` until the response has none. A key can appear twice if the cache grows during the scan.\n\nPermission: `cache.find`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "cache"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/cache.find"
            example:
              cache: "users"
              prefix: "4"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.find"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.find.reply"
              example:
                keys:
                  -
                    key: "42"
                    version: 7
                    size: 15
                    ttl_ms: 598200
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.find.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/open:
    post:
      operationId: "jobset.open"
      summary: "Create a job set"
      description: "Creates a job set, or returns the existing one unchanged. Add jobs with `jobset` in `queue.publish`, and then seal the set. The request fails with `exists` if its tenant or its next steps differ from the set's, and with `invalid` if the topic has subscriptions. It fails with `gone` if a set of that name was evicted and its `keep_ms` has not ended. A next step needs the permission `queue.publish` for its topic. It gets the headers `rukun-jobset`, `rukun-jobset-topic`, `rukun-jobset-event` (`complete`, `success` or `abort`), `rukun-jobset-total`, `rukun-jobset-done`, `rukun-jobset-dead` and `rukun-jobset-removed`.\n\nPermission: `jobset.open`. Built-in roles: `admin`, `app`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.open"
            example:
              topic: "parts"
              name: "import-42"
              on_complete:
                topic: "summaries"
                data: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.open"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.open.reply"
              example:
                topic: "parts"
                name: "import-42"
                state: "open"
                total: 0
                pending: 0
                done: 0
                dead: 0
                removed: 0
                added: 0
                checksum: 0
                bytes: 2048
                incarnation: 1798744596000012
                created_at: 1798744596000
                expires_at: 1799349396000
                keyed: true
                created: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.open.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/seal:
    post:
      operationId: "jobset.seal"
      summary: "Finish adding jobs to a set"
      description: "Seals a set, so that it completes when no job is pending. Afterwards only the follow-ups of its members can join. Sealing it again has no effect. The request fails with `gone` if the set was cancelled or has expired.\n\nPermission: `jobset.seal`. Built-in roles: `admin`, `app`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.seal"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.seal"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.seal.reply"
              example:
                topic: "parts"
                name: "import-42"
                state: "running"
                total: 2
                pending: 1
                done: 1
                dead: 0
                removed: 0
                added: 0
                checksum: 0
                bytes: 2048
                incarnation: 1798744596000012
                created_at: 1798744596000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.seal.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/cancel:
    post:
      operationId: "jobset.cancel"
      summary: "Cancel a job set"
      description: "Ends a set, removes its pending jobs, including those in flight, and publishes only `on_abort`. In a large set, the removal continues after the response. A complete set changes only if it has dead jobs, whose redrive then no longer leads to `on_success`.\n\nPermission: `jobset.cancel`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.cancel"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.cancel"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.cancel.reply"
              example:
                topic: "parts"
                name: "import-42"
                state: "cancelled"
                total: 2
                pending: 0
                done: 1
                dead: 0
                removed: 1
                added: 0
                checksum: 0
                bytes: 2048
                incarnation: 1798744596000012
                created_at: 1798744596000
                expires_at: 1799349396000
                ended_at: 1798744596000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.cancel.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/info:
    post:
      operationId: "jobset.info"
      summary: "Show the progress of a job set"
      description: "Returns the state and the counts of a set, or fails with `not_found`.\n\nPermission: `jobset.info`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.info"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.info"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.info.reply"
              example:
                topic: "parts"
                name: "import-42"
                state: "running"
                total: 2
                pending: 1
                done: 1
                dead: 0
                removed: 0
                added: 0
                checksum: 0
                bytes: 2048
                incarnation: 1798744596000012
                created_at: 1798744596000
                on_complete: "waiting"
                on_complete_topic: "summaries"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/results:
    post:
      operationId: "jobset.results"
      summary: "List the results of a job set"
      description: "Lists the jobs of a set that have ended, in the order in which they joined. A page holds about 1 MiB, and can be short or empty although it has `after`. The request fails with `gone` if the set is `shrunk`.\n\nPermission: `jobset.results`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.results"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.results"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.results.reply"
              example:
                results:
                  -
                    id: "mag7rrqpt4kjmdof34ahahox4oi"
                    index: -1
                    state: "done"
                    result: 50
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.results.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/list:
    post:
      operationId: "jobset.list"
      summary: "List job sets"
      description: "Lists job sets in order of topic and name. With `state` or `search`, a page can be short or empty although it has `after`.\n\nPermission: `jobset.list`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.list"
            example:
              prefix: "parts"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.list"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.list.reply"
              example:
                jobsets:
                  -
                    topic: "parts"
                    name: "import-42"
                    state: "running"
                    total: 2
                    pending: 1
                    done: 1
                    dead: 0
                    removed: 0
                    added: 0
                    checksum: 0
                    bytes: 2048
                    incarnation: 1798744596000012
                    created_at: 1798744596000
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/retain:
    post:
      operationId: "jobset.retain"
      summary: "Protect a job set from eviction"
      description: "Keeps a set and its results for a while, even if memory or a quota runs out, or its `keep_ms` ends. After `keep_ms`, `jobset.open` still starts a new set under its name, unless an owner is an unfinished job. `queue.wait_for` does this for the sets of its job.\n\nPermission: `jobset.retain`. Built-in roles: `admin`, `app`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.retain"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.retain"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.retain.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.retain.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/finished:
    post:
      operationId: "queue.finished"
      summary: "List finished jobs"
      description: "Returns the jobs of a topic that ended within its `keep_ms`, newest first. Payloads are not kept. A job is not listed while its dead letter exists. A page can be short or empty, so continue until `after` is absent. Fails with `gone` if the job that `after` refers to is no longer kept.\n\nPermission: `queue.finished`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.finished"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.finished"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.finished.reply"
              example:
                jobs:
                  -
                    id: "mag7rrqpt4kjmdof34ahahox4oi"
                    state: "done"
                    attempts: 1
                    published_at: 1797784937282
                    consumer: "worker-1"
                    taken_at: 1797784937310
                    ended_at: 1797784938055
                    result: "sent"
                  -
                    id: "mag7rrqpt4kjmdof34ahafk3xqa"
                    state: "removed"
                    attempts: 0
                    published_at: 0
                    ended_at: 1797784931406
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.finished.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /jobset/hashes:
    post:
      operationId: "jobset.hashes"
      summary: "List the hashes of a job set"
      description: "Lists the `jobset_hashes` of a set's jobs, in the order in which they joined. A repeated `submit` uses them to find new items. Jobs without a hash are omitted, so a page can be empty although it has `after`. A set has no hashes once it is `shrunk`, or after a migration.\n\nPermission: `jobset.hashes`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "jobset"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/jobset.hashes"
            example:
              topic: "parts"
              name: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/jobset.hashes"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/jobset.hashes.reply"
              example:
                hashes: []
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/jobset.hashes.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/plan:
    post:
      operationId: "queue.plan"
      summary: "Set the limits of a tenant"
      description: "Replaces the whole plan of a tenant, and creates the topic if necessary. Without any limit, it removes the plan. The limits of the whole topic still apply. A change does not return the deliveries that the tenant has used.\n\nPermission: `queue.plan`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.plan"
            example:
              topic: "mail"
              tenant: "acme"
              rate_max: 600
              rate_period_ms: 60000
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.plan"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.plan.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.plan.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/controls:
    post:
      operationId: "queue.controls"
      summary: "List plans and pauses"
      description: "Lists the paused groups of a topic, and then its tenants with a plan or a pause, each sorted by name. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.controls`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.controls"
            example:
              topic: "mail"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.controls"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.controls.reply"
              example:
                controls:
                  -
                    tenant: "acme"
                    rate_max: 600
                    rate_period_ms: 60000
                    paused: false
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.controls.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/groups:
    post:
      operationId: "queue.groups"
      summary: "List blocked ordering groups"
      description: "Lists the ordering groups whose first message is in flight, paused or delayed, by the age of that message. A request examines a bounded part of the topic, so continue until `after` is absent, even if it found nothing. Messages that arrive after the first request are left out. Fails with `not_found` if the topic does not exist.\n\nPermission: `queue.groups`. Built-in roles: `admin`, `app`, `observer`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.groups"
            example:
              topic: "hooks"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.groups"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.groups.reply"
              example:
                groups:
                  -
                    group: "endpoint-7"
                    id: "mag7rrqpt4kjmdof34ahahox4oi"
                    state: "delayed"
                    reason: "HTTP 503"
                    messages: 399
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.groups.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/remove:
    post:
      operationId: "queue.remove"
      summary: "Delete the messages of a tenant or a group"
      description: "Deletes messages as `queue.delete` does, oldest first. A request examines a bounded part of the topic, so continue until `after` is absent, even if it found nothing. Messages that arrive after the first request are left out. Messages that wait in outboxes stay. The request also succeeds if the topic does not exist.\n\nPermission: `queue.remove`. Built-in roles: `admin`, `app`. Recorded in the audit log."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.remove"
            example:
              topic: "mail"
              tenant: "acme"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.remove"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.remove.reply"
              example:
                ok: true
                count: 0
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.remove.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/wait_for:
    post:
      operationId: "queue.wait_for"
      summary: "Let a job wait for a job set"
      description: "Requeues a delivery without using an attempt, and makes it ready when the set has ended. The job keeps its place, and its sets are retained. Fails with `deadlock` if the set cannot end before the job. It needs the permission `jobset.info` for each set. A rule that allows `queue.return` also allows this operation.\n\nPermission: `queue.wait_for`. Built-in roles: `admin`, `app`."
      tags:
        - "queue"
      parameters:
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/queue.wait_for"
            example:
              id: "dag7rrqpt4kjmdof34ahagakfoytq"
              to: "parts"
              jobset: "import-42"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.wait_for"
      responses:
        "200":
          description: "Success."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.wait_for.reply"
              example:
                ok: true
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.wait_for.reply"
        default:
          "$ref": "#/components/responses/Problem"
  "/raw/queue/{topic}":
    post:
      operationId: "raw.publish"
      summary: "Publishes the request body as a message."
      tags:
        - "raw"
      parameters:
        -
          name: "topic"
          in: "path"
          description: "Name of the topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Priority"
          in: "header"
          description: "Messages with a higher priority are delivered first. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9
        -
          name: "Rukun-Delay-Ms"
          in: "header"
          description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 2592000000
        -
          name: "Rukun-Deliver-At"
          in: "header"
          description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 31536000000
        -
          name: "Rukun-Publish-Id"
          in: "header"
          description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Group"
          in: "header"
          description: "Ordering group. Its messages are delivered in order, one at a time."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Tenant"
          in: "header"
          description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Headers"
          in: "header"
          description: "Message headers, encoded like a query string. A header can also be sent as `Rukun-Header-<name>`."
          schema:
            type: "string"
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
        -
          "$ref": "#/components/parameters/traceparent"
        -
          "$ref": "#/components/parameters/tracestate"
      requestBody:
        description: "Stored as is, whatever its Content-Type. The size limit is the node's --max-value-bytes, 1 MiB by default."
        required: true
        content:
          application/octet-stream:
            schema:
              type: "string"
              format: "binary"
      responses:
        "200":
          description: "Published."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
        default:
          "$ref": "#/components/responses/Problem"
    put:
      operationId: "raw.publish.put"
      summary: "Publishes the request body as a message."
      tags:
        - "raw"
      parameters:
        -
          name: "topic"
          in: "path"
          description: "Name of the topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Priority"
          in: "header"
          description: "Messages with a higher priority are delivered first. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9
        -
          name: "Rukun-Delay-Ms"
          in: "header"
          description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 2592000000
        -
          name: "Rukun-Deliver-At"
          in: "header"
          description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 31536000000
        -
          name: "Rukun-Publish-Id"
          in: "header"
          description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Group"
          in: "header"
          description: "Ordering group. Its messages are delivered in order, one at a time."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Tenant"
          in: "header"
          description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Headers"
          in: "header"
          description: "Message headers, encoded like a query string. A header can also be sent as `Rukun-Header-<name>`."
          schema:
            type: "string"
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
        -
          "$ref": "#/components/parameters/traceparent"
        -
          "$ref": "#/components/parameters/tracestate"
      requestBody:
        description: "Stored as is, whatever its Content-Type. The size limit is the node's --max-value-bytes, 1 MiB by default."
        required: true
        content:
          application/octet-stream:
            schema:
              type: "string"
              format: "binary"
      responses:
        "200":
          description: "Published."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
        default:
          "$ref": "#/components/responses/Problem"
    get:
      operationId: "raw.consume.get"
      summary: "Consumes one message. Prefer POST /raw/consume/{topic}: proxies may repeat a GET."
      tags:
        - "raw"
      parameters:
        -
          name: "topic"
          in: "path"
          description: "Name of the topic. Use `<topic>/dead` to consume its dead-letter queue."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "wait_ms"
          in: "query"
          description: "Milliseconds to wait for a message (long polling). 0 does not wait. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 60000
        -
          name: "visibility_ms"
          in: "query"
          description: "Visibility timeout of this delivery in milliseconds. Default: the topic's `visibility_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 100
            maximum: 86400000
        -
          name: "consumer"
          in: "query"
          description: "Name of the consumer, which `queue.job` reports. Default: the client ID."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "The message."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            Rukun-Id:
              description: "Delivery ID, for the acknowledgement."
              schema:
                type: "string"
            Rukun-Message-Id:
              description: "Message ID."
              schema:
                type: "string"
            Rukun-Attempt:
              description: "1 for the first delivery."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Headers:
              description: "Message headers that cannot be sent as `Rukun-Header-<name>`, encoded like a query string."
              schema:
                type: "string"
            Rukun-Headers-Left-Out:
              description: "Number of message headers that were too long to send."
              schema:
                type: "integer"
                format: "int64"
          content:
            application/octet-stream:
              schema:
                type: "string"
                format: "binary"
            application/json:
              schema: {}
            application/vnd.msgpack:
              schema: {}
        "204":
          description: "No message is ready."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
    delete:
      operationId: "raw.ack"
      summary: "Acknowledges a delivery."
      tags:
        - "raw"
      parameters:
        -
          name: "topic"
          in: "path"
          description: "Fail with `invalid` unless every message belongs to this topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "id"
          in: "query"
          description: "Delivery ID."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "Acknowledged."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/queue.ack.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.ack.reply"
        default:
          "$ref": "#/components/responses/Problem"
  "/raw/consume/{topic}":
    post:
      operationId: "raw.consume"
      summary: "Consumes one message and returns it as the response body."
      tags:
        - "raw"
      parameters:
        -
          name: "topic"
          in: "path"
          description: "Name of the topic. Use `<topic>/dead` to consume its dead-letter queue."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "wait_ms"
          in: "query"
          description: "Milliseconds to wait for a message (long polling). 0 does not wait. Default: 0."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 60000
        -
          name: "visibility_ms"
          in: "query"
          description: "Visibility timeout of this delivery in milliseconds. Default: the topic's `visibility_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 100
            maximum: 86400000
        -
          name: "consumer"
          in: "query"
          description: "Name of the consumer, which `queue.job` reports. Default: the client ID."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "The message."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            Rukun-Id:
              description: "Delivery ID, for the acknowledgement."
              schema:
                type: "string"
            Rukun-Message-Id:
              description: "Message ID."
              schema:
                type: "string"
            Rukun-Attempt:
              description: "1 for the first delivery."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Headers:
              description: "Message headers that cannot be sent as `Rukun-Header-<name>`, encoded like a query string."
              schema:
                type: "string"
            Rukun-Headers-Left-Out:
              description: "Number of message headers that were too long to send."
              schema:
                type: "integer"
                format: "int64"
          content:
            application/octet-stream:
              schema:
                type: "string"
                format: "binary"
            application/json:
              schema: {}
            application/vnd.msgpack:
              schema: {}
        "204":
          description: "No message is ready."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
  "/raw/cache/{cache}/{key}":
    put:
      operationId: "raw.put"
      summary: "Stores the request body as a cache entry."
      tags:
        - "raw"
      parameters:
        -
          name: "cache"
          in: "path"
          description: "Name of the cache; `-` is the unnamed cache."
          required: true
          schema:
            type: "string"
        -
          name: "key"
          in: "path"
          description: "Key of the entry. Requires `value`."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "If-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "If-None-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "Rukun-If-Version"
          in: "header"
          description: "Compare-and-set: fail with `version_mismatch` unless the entry has this version. 0 requires that the entry does not exist. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "Time to live of the entry in milliseconds. Not allowed with `entries`. Default: the cache's `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Soft-Ttl-Ms"
          in: "header"
          description: "Milliseconds until the entry becomes stale. A stale entry is still returned while one client refreshes it. It must not exceed `ttl_ms`. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Fill-Token"
          in: "header"
          description: "Fill token from `cache.get`. The request fails with `void_token` if the key was written, deleted or invalidated after the token was issued, or if one of `tags` was invalidated. Not allowed with `entries`."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Fence"
          in: "header"
          description: "Fencing token of a lock. The request fails with `stale_fence` if a higher token has been seen under the same `fence_name`. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 9007199254740991
        -
          name: "Rukun-Fence-Name"
          in: "header"
          description: "Name under which fencing tokens are compared, usually the name of the lock. The key must contain a `{tag}`, and the name covers the keys of this cache with that tag. Requires `fence`. Default: one name per key."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        description: "Stored as is, whatever its Content-Type. The size limit is the node's --max-value-bytes, 1 MiB by default."
        required: true
        content:
          application/octet-stream:
            schema:
              type: "string"
              format: "binary"
      responses:
        "200":
          description: "Stored."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
        default:
          "$ref": "#/components/responses/Problem"
    post:
      operationId: "raw.put.post"
      summary: "Stores the request body as a cache entry."
      tags:
        - "raw"
      parameters:
        -
          name: "cache"
          in: "path"
          description: "Name of the cache; `-` is the unnamed cache."
          required: true
          schema:
            type: "string"
        -
          name: "key"
          in: "path"
          description: "Key of the entry. Requires `value`."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "If-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "If-None-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "Rukun-If-Version"
          in: "header"
          description: "Compare-and-set: fail with `version_mismatch` unless the entry has this version. 0 requires that the entry does not exist. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "Time to live of the entry in milliseconds. Not allowed with `entries`. Default: the cache's `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Soft-Ttl-Ms"
          in: "header"
          description: "Milliseconds until the entry becomes stale. A stale entry is still returned while one client refreshes it. It must not exceed `ttl_ms`. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Fill-Token"
          in: "header"
          description: "Fill token from `cache.get`. The request fails with `void_token` if the key was written, deleted or invalidated after the token was issued, or if one of `tags` was invalidated. Not allowed with `entries`."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Fence"
          in: "header"
          description: "Fencing token of a lock. The request fails with `stale_fence` if a higher token has been seen under the same `fence_name`. Not allowed with `entries`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 9007199254740991
        -
          name: "Rukun-Fence-Name"
          in: "header"
          description: "Name under which fencing tokens are compared, usually the name of the lock. The key must contain a `{tag}`, and the name covers the keys of this cache with that tag. Requires `fence`. Default: one name per key."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      requestBody:
        description: "Stored as is, whatever its Content-Type. The size limit is the node's --max-value-bytes, 1 MiB by default."
        required: true
        content:
          application/octet-stream:
            schema:
              type: "string"
              format: "binary"
      responses:
        "200":
          description: "Stored."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
        default:
          "$ref": "#/components/responses/Problem"
    get:
      operationId: "raw.get"
      summary: "Returns the value of a cache entry as the response body, or 404."
      tags:
        - "raw"
      parameters:
        -
          name: "cache"
          in: "path"
          description: "Name of the cache; `-` is the unnamed cache."
          required: true
          schema:
            type: "string"
        -
          name: "key"
          in: "path"
          description: "Key to read."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "If-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "If-None-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "The value."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
            Rukun-Version:
              description: "Version of the entry."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Stale:
              description: "Present if the soft TTL has expired."
              schema:
                type: "boolean"
          content:
            application/octet-stream:
              schema:
                type: "string"
                format: "binary"
            application/json:
              schema: {}
            application/vnd.msgpack:
              schema: {}
        "304":
          description: "If-None-Match matches the entry."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
            Rukun-Version:
              description: "Version of the entry."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Stale:
              description: "Present if the soft TTL has expired."
              schema:
                type: "boolean"
        default:
          "$ref": "#/components/responses/Problem"
    head:
      operationId: "raw.get.head"
      summary: "Returns the value of a cache entry as the response body, or 404."
      tags:
        - "raw"
      parameters:
        -
          name: "cache"
          in: "path"
          description: "Name of the cache; `-` is the unnamed cache."
          required: true
          schema:
            type: "string"
        -
          name: "key"
          in: "path"
          description: "Key to read."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "If-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "If-None-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "The value."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
            Rukun-Version:
              description: "Version of the entry."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Stale:
              description: "Present if the soft TTL has expired."
              schema:
                type: "boolean"
        "304":
          description: "If-None-Match matches the entry."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
            ETag:
              description: "Version of the entry, in quotes."
              schema:
                type: "string"
            Rukun-Version:
              description: "Version of the entry."
              schema:
                type: "integer"
                format: "int64"
            Rukun-Stale:
              description: "Present if the soft TTL has expired."
              schema:
                type: "boolean"
        default:
          description: "An error."
    delete:
      operationId: "raw.delete"
      summary: "Deletes a cache entry."
      tags:
        - "raw"
      parameters:
        -
          name: "cache"
          in: "path"
          description: "Name of the cache; `-` is the unnamed cache."
          required: true
          schema:
            type: "string"
        -
          name: "key"
          in: "path"
          description: "Key to delete."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "If-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "If-None-Match"
          in: "header"
          description: "ETags or `*`, as in RFC 9110."
          schema:
            type: "string"
        -
          name: "Rukun-If-Version"
          in: "header"
          description: "Fail with `version_mismatch` unless the entry has this version. 0 requires that the entry does not exist. Not allowed with `keys`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          "$ref": "#/components/parameters/Idempotency-Key"
        -
          "$ref": "#/components/parameters/Rukun-Deadline-Ms"
        -
          "$ref": "#/components/parameters/Rukun-Position"
        -
          "$ref": "#/components/parameters/Rukun-Forward"
      responses:
        "200":
          description: "The entry was deleted or did not exist."
          headers:
            Rukun-Position:
              description: "Read position of this response."
              schema:
                type: "string"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cache.delete.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /events:
    get:
      operationId: "node.events"
      summary: "Streams server-sent events. Needs at least one of cache, topic, lock, session and owner."
      tags:
        - "node"
      parameters:
        -
          name: "cache"
          in: "query"
          description: "Send `cache.invalidated` for these caches."
          schema:
            type: "array"
            items:
              type: "string"
        -
          name: "topic"
          in: "query"
          description: "Send `queue.ready` for these topics."
          schema:
            type: "array"
            items:
              type: "string"
        -
          name: "lock"
          in: "query"
          description: "Send `lock.lost` for these locks."
          schema:
            type: "array"
            items:
              type: "string"
        -
          name: "session"
          in: "query"
          description: "Send `session.ended` for this session and `lock.lost` for its locks."
          schema:
            type: "string"
        -
          name: "owner"
          in: "query"
          description: "Send `lock.lost` for the leases of this owner."
          schema:
            type: "string"
        -
          name: "position"
          in: "query"
          description: "Resume after the event with this ID."
          schema:
            type: "string"
        -
          name: "Last-Event-ID"
          in: "header"
          description: "Overrides `position`."
          schema:
            type: "string"
      responses:
        "200":
          description: "The stream."
          content:
            text/event-stream:
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
  /snapshot:
    get:
      operationId: "node.snapshot"
      summary: "Streams a backup of the cluster. Embedded engine only."
      tags:
        - "node"
      parameters:
        -
          name: "confirm"
          in: "query"
          description: "With `true`, the backup counts as complete only after `POST /snapshot-confirm`."
          schema:
            type: "boolean"
      responses:
        "200":
          description: "The backup."
          content:
            application/octet-stream:
              schema:
                type: "string"
                format: "binary"
        default:
          "$ref": "#/components/responses/Problem"
  /snapshot-confirm:
    post:
      operationId: "node.snapshot_confirm"
      summary: "Records that a backup was stored and verified. Embedded engine only."
      tags:
        - "node"
      responses:
        "202":
          description: "The cluster will report it as its last backup."
        default:
          "$ref": "#/components/responses/Problem"
  /cluster:
    get:
      operationId: "node.cluster"
      summary: "Returns the nodes, the groups with their leaders, and the slot map."
      tags:
        - "node"
      responses:
        "200":
          description: "The cluster, as this node sees it."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/cluster.info.reply"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /diagnosis:
    get:
      operationId: "node.diagnosis"
      summary: "Returns the problems that the token may see, and the checks that could not run."
      tags:
        - "node"
      parameters:
        -
          name: "scope"
          in: "query"
          description: "Only these checks: `node`, `cluster` or `data`."
          schema:
            type: "string"
        -
          name: "full"
          in: "query"
          description: "With `true`, lists are read to their end."
          schema:
            type: "boolean"
      responses:
        "200":
          description: "The diagnosis."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Diagnosis"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Diagnosis"
        default:
          "$ref": "#/components/responses/Problem"
  /raft/state:
    get:
      operationId: "node.raft"
      summary: "Returns the Raft state of this node."
      tags:
        - "node"
      responses:
        "200":
          description: "The state of each group."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/RaftState"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/RaftState"
        default:
          "$ref": "#/components/responses/Problem"
  /health:
    get:
      operationId: "node.health"
      summary: "Same as /readyz."
      tags:
        - "node"
      security: []
      responses:
        "200":
          description: "The node is ready."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Health"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Health"
        "503":
          description: "The node is not ready."
          headers:
            Retry-After:
              description: "Seconds to wait before a retry."
              schema:
                type: "integer"
                format: "int64"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Health"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Health"
        default:
          "$ref": "#/components/responses/Problem"
  /readyz:
    get:
      operationId: "node.ready"
      summary: "Readiness probe."
      tags:
        - "node"
      security: []
      responses:
        "200":
          description: "The node is ready."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Health"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Health"
        "503":
          description: "The node is not ready."
          headers:
            Retry-After:
              description: "Seconds to wait before a retry."
              schema:
                type: "integer"
                format: "int64"
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Health"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Health"
        default:
          "$ref": "#/components/responses/Problem"
  /livez:
    get:
      operationId: "node.live"
      summary: "Liveness probe."
      tags:
        - "node"
      security: []
      responses:
        "200":
          description: "The process is running."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Liveness"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Liveness"
        default:
          "$ref": "#/components/responses/Problem"
  /metrics:
    get:
      operationId: "node.metrics"
      summary: "Returns Prometheus metrics. Needs no credentials with --public-metrics on."
      tags:
        - "node"
      responses:
        "200":
          description: "The metrics."
          content:
            text/plain:
              schema:
                type: "string"
            application/openmetrics-text:
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
  /openapi.json:
    get:
      operationId: "node.openapi"
      summary: "Returns this document."
      tags:
        - "node"
      security: []
      responses:
        "200":
          description: "The document."
          content:
            application/json:
              schema: {}
        default:
          "$ref": "#/components/responses/Problem"
  /:
    get:
      operationId: "ui.root"
      summary: "Same as /ui."
      tags:
        - "ui"
      security: []
      responses:
        "200":
          description: "The web UI."
          content:
            text/html:
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
  /ui:
    get:
      operationId: "ui.page"
      summary: "Returns the web UI."
      tags:
        - "ui"
      security: []
      responses:
        "200":
          description: "The web UI."
          content:
            text/html:
              schema:
                type: "string"
        default:
          "$ref": "#/components/responses/Problem"
  /ui/login:
    get:
      operationId: "ui.status"
      summary: "Returns the login state of the web UI."
      tags:
        - "ui"
      security: []
      responses:
        "200":
          description: "The login state."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Login"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Login"
        default:
          "$ref": "#/components/responses/Problem"
    post:
      operationId: "ui.login"
      summary: "Exchanges a token for a cookie. For the web UI only: the request must be same-origin."
      tags:
        - "ui"
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              "$ref": "#/components/schemas/Credentials"
      responses:
        "200":
          description: "The cookie is set."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Login"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Login"
        default:
          "$ref": "#/components/responses/Problem"
  /ui/logout:
    post:
      operationId: "ui.logout"
      summary: "Clears the cookie. For the web UI only: the request must be same-origin."
      tags:
        - "ui"
      security: []
      responses:
        "200":
          description: "The cookie is cleared."
          content:
            application/json:
              schema:
                "$ref": "#/components/schemas/Login"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/Login"
        default:
          "$ref": "#/components/responses/Problem"
components:
  schemas:
    Call:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      description: "The fields that every operation accepts."
    Problem:
      type: "object"
      description: "An error, as an RFC 9457 problem document."
      properties:
        type:
          type: "string"
          description: "`urn:rukun:` followed by the code."
        title:
          type: "string"
          description: "Short description of the code. The wording can change between versions."
        status:
          type: "integer"
          description: "HTTP status."
        code:
          type: "string"
          enum:
            - "invalid"
            - "no_memory"
            - "exists"
            - "not_found"
            - "limit"
            - "out_of_bounds"
            - "held"
            - "wait_timeout"
            - "deadlock"
            - "not_owner"
            - "stale_delivery"
            - "gone"
            - "session_expired"
            - "version_mismatch"
            - "too_large"
            - "unsupported_media"
            - "not_leader"
            - "busy"
            - "unavailable"
            - "unknown_outcome"
            - "full"
            - "unauthorized"
            - "forbidden"
            - "method_not_allowed"
            - "not_acceptable"
            - "cancelled"
            - "stale_fence"
            - "void_token"
            - "corrupt"
            - "io"
            - "protocol"
            - "closed"
            - "dropped"
            - "connect"
            - "forked"
            - "paused"
            - "unsupported"
            - "lost"
          description: "Stable error code for programs to check."
        retryable:
          type: "boolean"
          description: "Whether the same request can succeed later."
        outcome:
          type: "string"
          enum:
            - "not_done"
            - "unknown"
          description: "`not_done` if the request had no effect, `unknown` if it may have been applied."
        granted:
          type: "boolean"
          description: "False when `lock.acquire` fails with `held`, `wait_timeout` or `deadlock`."
        detail:
          type: "string"
          description: "What failed in this request. The wording can change between versions."
        field:
          type: "string"
          description: "The request field or header that caused the error."
        version:
          type: "integer"
          format: "int64"
          description: "Current version of the cache entry, after a failed conditional write."
        leader:
          type: "string"
          description: "Address of the leader, with `not_leader`."
        retry_after_ms:
          type: "integer"
          format: "int64"
          description: "Suggested delay before a retry, in milliseconds."
        holders:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "Owner name of the holder."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "`exclusive` or `shared`."
            required:
              - "owner"
              - "mode"
          description: "The holders of the lock, each with `owner` and `mode`."
        cycle:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The waiting owner."
              resource:
                type: "string"
                description: "The lock that it is waiting for."
              by:
                type: "string"
                description: "The blocking owner: a holder, or a waiter earlier in the queue."
            required:
              - "owner"
              - "resource"
              - "by"
          description: "The deadlock cycle. In each item, `owner` waits for `resource` and is blocked by `by`."
      required:
        - "type"
        - "title"
        - "status"
        - "code"
        - "retryable"
        - "outcome"
    session.open:
      type: "object"
      properties:
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 500
          maximum: 86400000
          description: "The session expires after this many milliseconds without a keepalive."
          default: 10000
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "A label that identifies the client, such as its process and host. `lock.info` returns it as `session_name`. Default: the client's IP address."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    session.open.reply:
      type: "object"
      properties:
        session:
          type: "string"
          description: "Session ID. Keep it private: the ID is enough to close the session."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "TTL of the session in milliseconds."
      required:
        - "session"
        - "ttl_ms"
    session.keepalive:
      type: "object"
      properties:
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "ID of the session to renew."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "session"
    session.keepalive.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "TTL of the session in milliseconds. Count it from when you sent the request."
        last_fence:
          type: "integer"
          format: "int64"
          description: "Present while `lock.check` has to wait for a stalled Redis. A lock of this session is lost if its fencing token is at most this one, and is not in `locks`."
        locks:
          type: "array"
          items:
            type: "object"
            properties:
              fence:
                type: "integer"
                format: "int64"
                description: "Fencing token of the lock. An upgraded lock can also be listed with its former one."
            required:
              - "fence"
          description: "With `last_fence`: the locks that the session still holds, by ascending fencing token. Absent if it holds none."
      required:
        - "ok"
    session.close:
      type: "object"
      properties:
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "ID of the session to close."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "session"
    session.close.reply:
      type: "object"
      properties:
        closed:
          type: "boolean"
          description: "Always true."
      required:
        - "closed"
    session.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only sessions whose ID starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of sessions to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    session.list.reply:
      type: "object"
      properties:
        sessions:
          type: "array"
          items:
            type: "object"
            properties:
              session:
                type: "string"
                description: "Session ID. It is cut off at its dash unless the caller has the `lock.break` permission for all names."
              ttl_ms:
                type: "integer"
                format: "int64"
                description: "Configured TTL in milliseconds, not the remaining time."
              locks:
                type: "integer"
                format: "int64"
                description: "Number of grants that the session holds. Locks that were acquired together count as one grant."
            required:
              - "session"
              - "ttl_ms"
              - "locks"
          description: "The sessions."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "sessions"
    lock.acquire:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        resources:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "object"
            properties:
              resource:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Name of the lock. Each name may appear once."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "Mode for this lock."
                default: "exclusive"
            additionalProperties: false
            required:
              - "resource"
          description: "Locks to acquire together, under one fencing token. Either all are granted or none."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name that identifies the holder. Requests with the same owner and session count as the same holder, so give each worker its own name."
        mode:
          type: "string"
          enum:
            - "exclusive"
            - "shared"
          description: "An exclusive lock has one holder, and a shared lock can have many. Not allowed with `resources`. Default: `exclusive`."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session ID. The lock is held until it is released or the session ends."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "The lock expires this many milliseconds after the grant unless it is renewed. Not allowed with `session`. Default: 30000."
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds to wait for the lock. 0 does not wait. Default: 0."
        min_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "If the lock is released or expires early, it stays unavailable until this many milliseconds after the grant. Default: 0."
        max_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "The holder loses the lock this many milliseconds after the grant, even if it renews. 0 means no limit. Otherwise it must be at least `min_hold_ms`. Default: 0."
        lock_delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Milliseconds for which the lock stays unavailable if the holder loses it without releasing it, for example when the lease expires. Default: 0."
        priority:
          type: "integer"
          format: "int64"
          minimum: -1000
          maximum: 1000
          description: "Deadlock priority: the waiter with the lowest value in a cycle gets the `deadlock` error. It does not change the order of waiters. Default: 0."
        reentrant:
          type: "boolean"
          description: "If the owner already holds the lock, increment its hold count. Each acquire then needs its own release."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Makes the lock a semaphore with this many permits. The latest request sets the number. Not allowed with shared mode or with several locks."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Succeed only if the owner still holds the lock with this fencing token, otherwise fail with `not_owner`. Use it to upgrade a shared lock safely."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "owner"
      description: "Pass exactly one of `resource` and `resources`."
      allOf:
        -
          oneOf:
            -
              required:
                - "resource"
            -
              required:
                - "resources"
    lock.acquire.reply:
      type: "object"
      properties:
        granted:
          type: "boolean"
          description: "Always true."
        fence:
          type: "integer"
          format: "int64"
          description: "Fencing token. It increases with every grant. Send it with each write that the lock protects."
        lease_ms:
          type: "integer"
          format: "int64"
          description: "Length of the lease in milliseconds. Count it from when you sent the request."
      required:
        - "granted"
        - "fence"
        - "lease_ms"
    lock.renew:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Owner name that was passed to `lock.acquire`."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Match only a lock that is held in this session."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Match only the grant with this fencing token."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "New length of the lease in milliseconds. Not allowed for a lock that belongs to a session. Default: the current length."
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "resource"
        - "owner"
    lock.renew.reply:
      type: "object"
      properties:
        renewed:
          type: "boolean"
          description: "Always true."
        lease_ms:
          type: "integer"
          format: "int64"
          description: "Length of the renewed lease in milliseconds. Count it from when you sent the request."
      required:
        - "renewed"
        - "lease_ms"
    lock.release:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Owner name that was passed to `lock.acquire`."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Match only a lock that is held in this session."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Match only the grant with this fencing token."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Owner name of the waiter that gets the lock next, ahead of earlier waiters. If no such owner is waiting, the request fails with `not_found` and the lock stays held."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "resource"
        - "owner"
    lock.release.reply:
      type: "object"
      properties:
        released:
          type: "boolean"
          description: "Always true."
      required:
        - "released"
    lock.cancel:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "The `client` field of the request to cancel."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "The `seq` field of the request to cancel."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "client"
        - "seq"
    lock.cancel.reply:
      type: "object"
      properties:
        cancelled:
          type: "boolean"
          description: "False if the request had already completed."
        granted:
          type: "boolean"
          description: "Present and true if the lock was granted before the cancellation."
        fence:
          type: "integer"
          format: "int64"
          description: "Fencing token of that grant. Present with `granted`."
      required:
        - "cancelled"
    lock.check:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Owner name that was passed to `lock.acquire`."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Match only a lock that is held in this session."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Match only the grant with this fencing token."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "resource"
        - "owner"
    lock.check.reply:
      type: "object"
      properties:
        held:
          type: "boolean"
          description: "Whether the owner holds the lock."
      required:
        - "held"
    lock.info:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "resource"
    lock.info.reply:
      type: "object"
      properties:
        resource:
          type: "string"
          description: "Name of the lock."
        mode:
          type: "string"
          enum:
            - "exclusive"
            - "shared"
          description: "`exclusive` or `shared`. Absent if the lock has no holder."
        holders:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "Owner name of the holder."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "`exclusive` or `shared`."
              fence:
                type: "integer"
                format: "int64"
                description: "Fencing token of the grant."
              session:
                type: "string"
                description: "ID of the holder's session, if it has one. Shown only to callers with the `lock.break` permission for all names."
              lease_left_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds until the lock expires, by the leader's clock."
              count:
                type: "integer"
                format: "int64"
                description: "Hold count. It is above 1 after reentrant acquires."
              granted_at:
                type: "integer"
                format: "int64"
                description: "Time of the grant in Unix milliseconds."
              session_name:
                type: "string"
                description: "Name of the holder's session, in which the SDKs and the CLI put the process and host. Shown only to callers with `session.list`, or `lock.break` for all names."
            required:
              - "owner"
              - "mode"
              - "fence"
          description: "The current holders."
        waiters:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "Owner name of the waiter."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "Requested mode: `exclusive` or `shared`."
              waited_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds spent waiting so far."
              priority:
                type: "integer"
                format: "int64"
                description: "Deadlock priority. Absent if 0."
            required:
              - "owner"
              - "mode"
              - "waited_ms"
          description: "The waiting requests, in queue order."
      required:
        - "resource"
        - "holders"
        - "waiters"
    lock.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only locks whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of locks to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    lock.list.reply:
      type: "object"
      properties:
        locks:
          type: "array"
          items:
            type: "object"
            properties:
              resource:
                type: "string"
                description: "Name of the lock."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "`exclusive` or `shared`."
              fence:
                type: "integer"
                format: "int64"
                description: "Fencing token of the latest grant."
              holders:
                type: "integer"
                format: "int64"
                description: "Number of holders."
              waiters:
                type: "integer"
                format: "int64"
                description: "Number of waiters."
              owner:
                type: "string"
                description: "Owner name of the first holder, if the lock is held."
              held_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds since that holder's grant."
              waited_ms:
                type: "integer"
                format: "int64"
                description: "The longest current wait in milliseconds, if any."
              abandoned_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds since a wait last ended without a grant, if one has. A new leader may not know of earlier waits."
              newest_ms:
                type: "integer"
                format: "int64"
                description: "With several holders: milliseconds since the newest one's grant."
            required:
              - "resource"
              - "mode"
              - "fence"
              - "holders"
              - "waiters"
          description: "The locks."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "locks"
    lock.break:
      type: "object"
      properties:
        resource:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the lock."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Break only the grant with this fencing token. Default: all holders."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "resource"
    lock.break.reply:
      type: "object"
      properties:
        released:
          type: "boolean"
          description: "False if there was no matching holder and no such minimum hold."
      required:
        - "released"
    lock.graph:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    lock.graph.reply:
      type: "object"
      properties:
        edges:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The waiting owner."
              resource:
                type: "string"
                description: "The lock that it is waiting for."
              by:
                type: "string"
                description: "The blocking owner: a holder, or a waiter earlier in the queue."
            required:
              - "owner"
              - "resource"
              - "by"
          description: "One edge for each waiter and each owner that blocks it."
      required:
        - "edges"
    lock.top:
      type: "object"
      properties:
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of locks to return."
          default: 100
        stuck_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Also list the locks without waiters that have been held for this many milliseconds, if a wait for them has ended without a grant in that time. They come last."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    lock.top.reply:
      type: "object"
      properties:
        locks:
          type: "array"
          items:
            type: "object"
            properties:
              resource:
                type: "string"
                description: "Name of the lock."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "`exclusive` or `shared`."
              fence:
                type: "integer"
                format: "int64"
                description: "Fencing token of the latest grant."
              holders:
                type: "integer"
                format: "int64"
                description: "Number of holders."
              waiters:
                type: "integer"
                format: "int64"
                description: "Number of waiters."
              owner:
                type: "string"
                description: "Owner name of the first holder, if the lock is held."
              held_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds since that holder's grant."
              waited_ms:
                type: "integer"
                format: "int64"
                description: "The longest current wait in milliseconds, if any."
              abandoned_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds since a wait last ended without a grant, if one has. A new leader may not know of earlier waits."
              newest_ms:
                type: "integer"
                format: "int64"
                description: "With several holders: milliseconds since the newest one's grant."
            required:
              - "resource"
              - "mode"
              - "fence"
              - "holders"
              - "waiters"
          description: "The locks."
      required:
        - "locks"
    queue.history:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic. Default: all topics."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.history:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: all caches."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    token.access_key:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the token. Without it, the pair is for the token of this request."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    token.access_key.reply:
      type: "object"
      properties:
        access_key_id:
          type: "string"
          description: "The value for `AWS_ACCESS_KEY_ID`."
        secret_access_key:
          type: "string"
          description: "The value for `AWS_SECRET_ACCESS_KEY`."
      required:
        - "access_key_id"
        - "secret_access_key"
    queue.watch:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Message ID or delivery ID."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds to wait while the message exists. Default: 0."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "id"
    queue.watch.reply:
      type: "object"
      properties:
        gone:
          type: "boolean"
          description: "True if the message no longer exists. False if the time is up."
        state:
          type: "string"
          description: "With `gone`: `done` after an ack, and otherwise `removed`. Absent if that is unknown, as for a job without a record that ended before the request."
      required:
        - "gone"
    queue.publish:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        data:
          description: "Message body: any JSON or msgpack value. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
        data_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `data`. JSON only."
        data_json:
          type: "string"
          description: "JSON text in place of `data`. msgpack only."
        messages:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "object"
            properties:
              data:
                description: "Message body: any JSON or msgpack value. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
              data_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `data`. JSON only."
              data_json:
                type: "string"
                description: "JSON text in place of `data`. msgpack only."
              publish_id:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
              unique:
                type: "object"
                properties:
                  key:
                    type: "string"
                    minLength: 1
                    maxLength: 512
                    description: "Uniqueness key within the topic and the tenant."
                  scope:
                    type: "string"
                    enum:
                      - "queued"
                      - "acked"
                      - "window"
                    description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
                    default: "queued"
                  replace:
                    type: "boolean"
                    description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
                    default: false
                  delay_max_ms:
                    type: "integer"
                    format: "int64"
                    minimum: 1
                    maximum: 2592000000
                    description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
                additionalProperties: false
                required:
                  - "key"
                description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
              delay_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 2592000000
                description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
              deliver_at:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9007199254740991
                description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
              priority:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9
                description: "Messages with a higher priority are delivered first. Default: 0."
              group:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Ordering group. Its messages are delivered in order, one at a time."
              ttl_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 31536000000
                description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
              headers:
                type: "object"
                maxProperties: 64
                propertyNames:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                additionalProperties:
                  type: "string"
                  minLength: 0
                  maxLength: 4096
                description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
              tenant:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
            additionalProperties: false
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "data"
                  -
                    required:
                      - "data_base64"
                  -
                    required:
                      - "data_json"
          description: "A batch, which is stored completely or not at all. Each item has `data` and may have `publish_id`, `unique`, `delay_ms`, `deliver_at`, `priority`, `group`, `tenant`, `ttl_ms` and `headers`. These fields are then not allowed at the top level."
        publish_id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
        unique:
          type: "object"
          properties:
            key:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Uniqueness key within the topic and the tenant."
            scope:
              type: "string"
              enum:
                - "queued"
                - "acked"
                - "window"
              description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
              default: "queued"
            replace:
              type: "boolean"
              description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
              default: false
            delay_max_ms:
              type: "integer"
              format: "int64"
              minimum: 1
              maximum: 2592000000
              description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
          additionalProperties: false
          required:
            - "key"
          description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 2592000000
          description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
        deliver_at:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
        priority:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9
          description: "Messages with a higher priority are delivered first. Default: 0."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Ordering group. Its messages are delivered in order, one at a time."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
        headers:
          type: "object"
          maxProperties: 64
          propertyNames:
            type: "string"
            minLength: 1
            maxLength: 512
          additionalProperties:
            type: "string"
            minLength: 0
            maxLength: 4096
          description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fencing token of a lock. The request fails with `stale_fence` if the topic has seen a higher token under the same `fence_name`."
        fence_name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name under which fencing tokens are compared, usually the name of the lock. Requires `fence`. Default: one name for the topic."
        report_duplicates:
          type: "boolean"
          description: "Add `duplicate` or `results` to the response."
          default: false
        jobset:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of an open job set of the topic. The messages join it, except for duplicates."
        jobset_offset:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 10000000
          description: "Position of the first message in the creator's list of jobs. It must equal the set's `added`, or the request fails with `version_mismatch`. Requires `jobset`."
        jobset_checksum:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "With `jobset_offset`: the creator's checksum of its list, including this batch. Requires `jobset`. Default: 0."
        jobset_incarnation:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fail with `not_found` unless the set has this `incarnation`. Requires `jobset`."
        jobset_keys:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "One key for each message. A message is a duplicate if the set has a job with its key. The set must be `keyed`, and its `added` may exceed `jobset_offset`. Requires `jobset`."
        jobset_hashes:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "One hash for each message, as 16 lowercase hexadecimal digits that are not all 0. The set stores it with the job, and `jobset.hashes` returns it. Requires `jobset`."
        use_reserve:
          type: "boolean"
          description: "For a worker that continues an accepted job. The messages may use up to twice the limits of a quota, the nodes' memory reserve for follow-ups, and up to 105% of the `maxmemory` of Redis."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
      description: "Pass exactly one of `data` and `messages`."
      allOf:
        -
          oneOf:
            -
              required:
                - "data"
            -
              required:
                - "data_base64"
            -
              required:
                - "data_json"
            -
              required:
                - "messages"
    queue.publish.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        id:
          type: "string"
          description: "Message ID. Present if the request had `data`."
        ids:
          type: "array"
          items:
            type: "string"
          description: "Message IDs in request order. Present if the request had `messages`."
        duplicate:
          type: "boolean"
          description: "With `report_duplicates` and `data`: true if nothing was stored because of `publish_id` or `unique`. Otherwise absent."
        replaced:
          type: "boolean"
          description: "With `unique.replace` and `data`: true if a waiting job took the data, or was removed. Otherwise absent."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Message ID."
              duplicate:
                type: "boolean"
                description: "Whether the message was a duplicate."
              replaced:
                type: "boolean"
                description: "True if a waiting job took the data, or was removed. Otherwise absent."
            required:
              - "id"
              - "duplicate"
          description: "With `messages`, and `report_duplicates` or `unique.replace`: one result per message."
        added:
          type: "integer"
          format: "int64"
          description: "With `jobset_keys`: the set's `added` afterwards."
      required:
        - "ok"
    queue.consume:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic. Use `<topic>/dead` to consume its dead-letter queue."
        topics:
          type: "array"
          minItems: 1
          maxItems: 64
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several topics to consume from in one request, instead of `topic`."
        order:
          type: "string"
          enum:
            - "strict"
            - "round_robin"
            - "rotate"
          description: "How `topics` are served. `strict`: a topic is used only if those before it have no ready message. `round_robin`: the topics take turns. `rotate`: they take turns with a whole batch each, which costs less."
          default: "strict"
        consumer:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the consumer, which `queue.job` reports. Default: the client ID."
        max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Return a batch of up to this many messages in `messages`. After its first message, a batch is limited to 1 MiB of bodies, or 4 MiB including headers. Without `max`, the response is a single message."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds to wait for a message (long polling). 0 does not wait. Default: 0."
        visibility_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Visibility timeout of this delivery in milliseconds. Default: the topic's `visibility_ms`."
        group_batch:
          type: "boolean"
          description: "With `max`, deliver several messages of an ordering group together, in order. It has no effect on a topic with delivery limits, or on a tenant with a plan."
          default: false
        details:
          type: "boolean"
          description: "Add `published_at`, `first_delivered_at` and `deliveries` to each delivery."
          default: false
        report_failures:
          type: "boolean"
          description: "Add `failures` and `published_at` to each delivery."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `topic` and `topics`."
      allOf:
        -
          oneOf:
            -
              required:
                - "topic"
            -
              required:
                - "topics"
    queue.consume.reply:
      type: "object"
      properties:
        id:
          type: "string"
          description: "Delivery ID. Pass it to `queue.ack`, `queue.nack` or `queue.extend`."
        message_id:
          type: "string"
          description: "Message ID. It is the same for every delivery."
        message:
          description: "Message body. It is null, and `id` is absent, if no message was delivered."
        message_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `message`. JSON only."
        attempt:
          type: "integer"
          format: "int64"
          description: "Delivery number, starting at 1."
        priority:
          type: "integer"
          format: "int64"
          description: "Priority of the message. Absent if 0."
        group:
          type: "string"
          description: "Ordering group, if the message has one."
        headers:
          type: "object"
          additionalProperties:
            type: "string"
          description: "Message headers, if there are any."
        tenant:
          type: "string"
          description: "Tenant, if the message has one."
        topic:
          type: "string"
          description: "Topic of the message. Present if the request had `topics`."
        published_at:
          type: "integer"
          format: "int64"
          description: "With `details` or `report_failures`: Unix time of the publish in milliseconds."
        first_delivered_at:
          type: "integer"
          format: "int64"
          description: "With `details`: Unix time in milliseconds of the first delivery that asked for details."
        deliveries:
          type: "integer"
          format: "int64"
          description: "With `details`: deliveries that count toward `deliveries_max`, including this one."
        alone:
          type: "boolean"
          description: "True if its deliveries keep timing out, so it may be what kills its workers. Start it apart from other jobs."
        last_attempt:
          type: "boolean"
          description: "With `alone`: true if another timeout makes it a dead letter. Return it unless it can start at once."
        failures:
          type: "integer"
          format: "int64"
          description: "With `report_failures`: nacks and timeouts since the publish or the last redrive. Absent if 0."
        jobset:
          type: "string"
          description: "Name of the job set that the message was added to, if any."
        is_final:
          type: "boolean"
          description: "True if a nack or a timeout of this delivery makes the message a dead letter. Otherwise absent."
        messages:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Delivery ID. Pass it to `queue.ack`, `queue.nack` or `queue.extend`."
              message_id:
                type: "string"
                description: "Message ID. It is the same for every delivery."
              message:
                description: "Message body."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              attempt:
                type: "integer"
                format: "int64"
                description: "Delivery number, starting at 1."
              priority:
                type: "integer"
                format: "int64"
                description: "Priority of the message. Absent if 0."
              group:
                type: "string"
                description: "Ordering group, if the message has one."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Message headers, if there are any."
              tenant:
                type: "string"
                description: "Tenant, if the message has one."
              topic:
                type: "string"
                description: "Topic of the message. Present if the request had `topics`."
              published_at:
                type: "integer"
                format: "int64"
                description: "With `details` or `report_failures`: Unix time of the publish in milliseconds."
              first_delivered_at:
                type: "integer"
                format: "int64"
                description: "With `details`: Unix time in milliseconds of the first delivery that asked for details."
              deliveries:
                type: "integer"
                format: "int64"
                description: "With `details`: deliveries that count toward `deliveries_max`, including this one."
              alone:
                type: "boolean"
                description: "True if its deliveries keep timing out, so it may be what kills its workers. Start it apart from other jobs."
              last_attempt:
                type: "boolean"
                description: "With `alone`: true if another timeout makes it a dead letter. Return it unless it can start at once."
              failures:
                type: "integer"
                format: "int64"
                description: "With `report_failures`: nacks and timeouts since the publish or the last redrive. Absent if 0."
              jobset:
                type: "string"
                description: "Name of the job set that the message was added to, if any."
              is_final:
                type: "boolean"
                description: "True if a nack or a timeout of this delivery makes the message a dead letter. Otherwise absent."
            required:
              - "id"
              - "message_id"
              - "attempt"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "message"
                  -
                    required:
                      - "message_base64"
          description: "The deliveries. With `max`, this is the only field of the response."
    queue.ack:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delivery IDs. Each one succeeds or fails separately."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        value:
          description: "Result of the job. `queue.job` returns it if the topic has `keep_ms` set. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
        v:
          description: "Alias of `value`, with the same type and limits."
        value_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `value`. JSON only."
        value_json:
          type: "string"
          description: "JSON text in place of `value`. msgpack only."
        publish:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Destination of the follow-up message."
              data:
                description: "Message body: any JSON or msgpack value. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
              data_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `data`. JSON only."
              data_json:
                type: "string"
                description: "JSON text in place of `data`. msgpack only."
              jobset:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Job set that the follow-up joins. `topic` must be that of the acked message. After the seal, the acked message must be a member. If the set was cancelled or has expired, the follow-up is dropped."
              publish_id:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
              unique:
                type: "object"
                properties:
                  key:
                    type: "string"
                    minLength: 1
                    maxLength: 512
                    description: "Uniqueness key within the topic and the tenant."
                  scope:
                    type: "string"
                    enum:
                      - "queued"
                      - "acked"
                      - "window"
                    description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
                    default: "queued"
                  replace:
                    type: "boolean"
                    description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
                    default: false
                  delay_max_ms:
                    type: "integer"
                    format: "int64"
                    minimum: 1
                    maximum: 2592000000
                    description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
                additionalProperties: false
                required:
                  - "key"
                description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
              delay_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 2592000000
                description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
              deliver_at:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9007199254740991
                description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
              priority:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9
                description: "Messages with a higher priority are delivered first. Default: 0."
              group:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Ordering group. Its messages are delivered in order, one at a time."
              ttl_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 31536000000
                description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
              headers:
                type: "object"
                maxProperties: 64
                propertyNames:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                additionalProperties:
                  type: "string"
                  minLength: 0
                  maxLength: 4096
                description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
              tenant:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
            additionalProperties: false
            required:
              - "topic"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "data"
                  -
                    required:
                      - "data_base64"
                  -
                    required:
                      - "data_json"
          description: "Follow-up messages, which are published if and only if the ack is accepted. Each item has `topic`, `data` and the options of `queue.publish`. Not allowed with `ids`."
        if_in_flight:
          type: "boolean"
          description: "Fail with `stale_delivery` if the visibility timeout has expired."
          default: false
        json_values:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "One result for each of `ids`, as JSON text of up to 256 bytes. Requires `ids`. Not allowed with `value`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.ack.reply:
      type: "object"
      properties:
        ack:
          type: "boolean"
          description: "True if every message was acknowledged."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              ack:
                type: "boolean"
                description: "Whether this message was acknowledged."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "ack"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "ack"
    queue.nack:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delivery IDs. Each one succeeds or fails separately."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 2592000000
          description: "Milliseconds before the message is redelivered. 0 makes it ready immediately. Not allowed with `dead`. Default: the topic's backoff (`retry_ms`)."
        dead:
          type: "boolean"
          description: "Move the message to the dead-letter queue without further retries."
          default: false
        reason:
          type: "string"
          minLength: 1
          maxLength: 1024
          description: "Why processing failed. It is stored in the message header `rukun-reason`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.nack.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True if every message was nacked."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              ok:
                type: "boolean"
                description: "Whether this message was nacked."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "ok"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "ok"
    queue.extend:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delivery IDs. Each one succeeds or fails separately."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        visibility_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "New timeout in milliseconds from now. It replaces the remaining time."
        if_in_flight:
          type: "boolean"
          description: "Fail with `stale_delivery` if the visibility timeout has expired."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "visibility_ms"
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.extend.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True if every message was extended."
        visibility_ms:
          type: "integer"
          format: "int64"
          description: "The new timeout in milliseconds."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              ok:
                type: "boolean"
                description: "Whether this message was extended."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "ok"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "ok"
    queue.peek:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the message with this message ID or delivery ID. Not allowed with `group`."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the messages of this tenant. A request examines a bounded part of the topic, so continue until `after` is absent, even if it found nothing. Messages that arrive after the first request are left out. Not allowed with `id`."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the messages of this ordering group. Not allowed with `tenant`."
        dead:
          type: "boolean"
          description: "Browse the topic's dead-letter queue instead. If the topic has a `dead_topic` and the first request finds no letter, it fails with `invalid`."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of messages to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response. Not allowed with `id`."
        state:
          type: "string"
          enum:
            - "ready"
            - "delayed"
            - "in_flight"
          description: "Return only messages in this state. Not allowed with `id`."
        search:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only messages whose payload or failure reason contains this text, ignoring the case of ASCII letters, or whose message ID, unique key, tenant, group or `rukun-source-id` header equals it. One request examines up to 10,000 messages or about 8 MiB, so a page can be empty. Continue until `after` is absent."
        report_failures:
          type: "boolean"
          description: "Add `failures` and `alone` to each message."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.peek.reply:
      type: "object"
      properties:
        messages:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Same as `message_id`. It cannot be used to acknowledge the message."
              message_id:
                type: "string"
                description: "Message ID."
              message:
                description: "Message body."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              encoding:
                type: "string"
                description: "`msgpack` if `message_base64` holds a msgpack value that has no JSON form. JSON only."
              state:
                type: "string"
                description: "`ready`, `delayed`, `in_flight` or `dead`."
              attempt:
                type: "integer"
                format: "int64"
                description: "Number of deliveries so far."
              priority:
                type: "integer"
                format: "int64"
                description: "Priority of the message. Absent if 0."
              group:
                type: "string"
                description: "Ordering group, if the message has one."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Message headers, if there are any."
              tenant:
                type: "string"
                description: "Tenant, if the message has one."
              published_at:
                type: "integer"
                format: "int64"
                description: "Publish time in Unix milliseconds."
              due_at:
                type: "integer"
                format: "int64"
                description: "When the delay or the visibility timeout of the message expires, in Unix milliseconds. Absent for a ready message."
              failed_at:
                type: "integer"
                format: "int64"
                description: "When the message became a dead letter, in Unix milliseconds."
              failures:
                type: "integer"
                format: "int64"
                description: "With `report_failures`: nacks and timeouts since the publish or the last redrive. Absent if 0."
              alone:
                type: "boolean"
                description: "With `report_failures`: true if the message is suspected of killing its workers. Otherwise absent."
              jobset:
                type: "string"
                description: "Name of the job set that the message was added to, if any."
              unique_key:
                type: "string"
                description: "The unique key that the message holds or is debounced by, or that a dead letter had. Absent for the scope `window`."
              waiting_for:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "As in `queue.job`."
            required:
              - "message_id"
              - "state"
              - "attempt"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "message"
                  -
                    required:
                      - "message_base64"
          description: "The messages."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
        examined:
          type: "integer"
          format: "int64"
          description: "With `search`, the number of messages that this request examined. Absent if 0."
      required:
        - "messages"
    queue.info:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.info.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic."
        ready:
          type: "integer"
          format: "int64"
          description: "Number of messages waiting for a consumer."
        delayed:
          type: "integer"
          format: "int64"
          description: "Number of messages that are scheduled or waiting for a retry."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Number of messages delivered but not yet acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Number of messages in the dead-letter queue."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size of the messages in bytes, including per-message overhead."
        paused:
          type: "boolean"
          description: "Whether delivery from the whole topic is paused."
        visibility_ms:
          type: "integer"
          format: "int64"
          description: "Visibility timeout: the time until an unacknowledged message is redelivered. In milliseconds."
        deliveries_max:
          type: "integer"
          format: "int64"
          description: "Deliveries after which a failed message moves to the dead-letter queue. Ignored for `<topic>/dead`. 0 means no limit."
        retry_ms:
          type: "integer"
          format: "int64"
          description: "Redelivery delay after the first nack. It doubles with each further failure. A message that times out is ready again without a delay. In milliseconds."
        retry_max_ms:
          type: "integer"
          format: "int64"
          description: "Maximum redelivery delay. It must be at least the first delay. In milliseconds."
        dedup_ms:
          type: "integer"
          format: "int64"
          description: "Deduplication window for publish IDs, and for unique keys with the scope `window`. In milliseconds."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live of messages that have none of their own, from their due time. 0 means no expiry. Raising or removing it also extends stored messages. In milliseconds."
        messages_max:
          type: "integer"
          format: "int64"
          description: "Maximum number of messages. A publish that would exceed it fails with `busy`. 0 means no limit."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Maximum size, including per-message overhead. A publish that would exceed it fails with `busy`. In bytes. 0 means no limit."
        keep_ms:
          type: "integer"
          format: "int64"
          description: "How long finished jobs stay in the job history. 0 turns the history off. Each data group keeps up to 64 MiB and drops the oldest jobs first. In milliseconds. Absent if 0."
        in_flight_max:
          type: "integer"
          format: "int64"
          description: "Maximum number of messages in flight, across all consumers. 0 means no limit. Absent if 0."
        rate_max:
          type: "integer"
          format: "int64"
          description: "Maximum deliveries per `rate_period_ms`, across all consumers. 0 means no limit. Absent if 0."
        rate_period_ms:
          type: "integer"
          format: "int64"
          description: "Period of `rate_max`. In milliseconds. Absent if 1000."
        tenant_in_flight_max:
          type: "integer"
          format: "int64"
          description: "Maximum number of messages in flight for each tenant whose plan has no such limit. 0 means no limit. Absent if 0."
        tenant_rate_max:
          type: "integer"
          format: "int64"
          description: "Maximum deliveries per `tenant_rate_period_ms` for each tenant whose plan has no rate. 0 means no limit. Absent if 0."
        tenant_rate_period_ms:
          type: "integer"
          format: "int64"
          description: "Period of `tenant_rate_max`. In milliseconds. Absent if 1000."
        retry_jitter_ms:
          type: "integer"
          format: "int64"
          description: "Maximum random time that is added to the redelivery delay after a nack, unless the nack sets its own delay. In milliseconds. Absent if 0."
        dead_topic:
          type: "string"
          description: "Topic that receives the dead letters. Absent if it is `<topic>/dead`."
        outbox:
          type: "integer"
          format: "int64"
          description: "Number of messages on their way to other topics. Absent if 0."
        outbox_bytes:
          type: "integer"
          format: "int64"
          description: "Size of those messages in bytes. Absent if 0."
        subscriptions:
          type: "integer"
          format: "int64"
          description: "Number of subscriptions. Absent if 0."
        tenants:
          type: "integer"
          format: "int64"
          description: "Number of named tenants that have messages. Absent if 0."
        plans:
          type: "integer"
          format: "int64"
          description: "Number of tenants with a plan. Absent if 0."
        pauses:
          type: "integer"
          format: "int64"
          description: "Number of paused tenants and groups. Absent if 0."
        resume_at:
          type: "integer"
          format: "int64"
          description: "When that pause ends, in Unix milliseconds. Absent if it has no end."
        sqs:
          type: "string"
          description: "`standard` or `fifo` if the topic is an SQS queue. Otherwise absent."
      required:
        - "topic"
        - "ready"
        - "delayed"
        - "in_flight"
        - "dead"
        - "bytes"
        - "paused"
        - "visibility_ms"
        - "deliveries_max"
        - "retry_ms"
        - "retry_max_ms"
        - "dedup_ms"
        - "ttl_ms"
        - "messages_max"
        - "bytes_max"
    queue.delete:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Message or delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Message or delivery IDs. Each one succeeds or fails separately."
        unique_key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Instead of `id`: the unique key that the job holds in `topic`. A debounced job that it waits for is deleted too. Requires `topic`. Not allowed with `id`."
        tenant:
          type: "string"
          minLength: 0
          maxLength: 512
          description: "With `unique_key`: the tenant of the job, or an empty string for none. Without this field, only jobs without a tenant match, and a miss fails with `invalid` if the topic has messages of tenants. Requires `unique_key`."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        dead:
          type: "boolean"
          description: "Fail with `gone` unless the message is in `<topic>/dead`. A redrive keeps the ID, so this protects a job that was redriven meanwhile. Not allowed with `unique_key`."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
            -
              required:
                - "unique_key"
    queue.delete.reply:
      type: "object"
      properties:
        deleted:
          type: "boolean"
          description: "True if every message was deleted."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              deleted:
                type: "boolean"
                description: "Whether this message was deleted."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "deleted"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "deleted"
    queue.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only topics whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of topics to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    queue.list.reply:
      type: "object"
      properties:
        topics:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Name of the topic."
              messages:
                type: "integer"
                format: "int64"
                description: "Number of ready, delayed and in-flight messages."
            required:
              - "topic"
              - "messages"
          description: "The topics."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "topics"
    queue.stats:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic. Default: all topics."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    queue.stats.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic, if the request had one."
        ready:
          type: "integer"
          format: "int64"
          description: "Number of messages waiting for a consumer."
        delayed:
          type: "integer"
          format: "int64"
          description: "Number of messages that are scheduled or waiting for a retry."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Number of messages delivered but not yet acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Number of messages in the dead-letter queue."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size of the messages in bytes, including per-message overhead."
        published:
          type: "integer"
          format: "int64"
          description: "Total number of messages published."
        delivered:
          type: "integer"
          format: "int64"
          description: "Total number of deliveries, including redeliveries."
        acked:
          type: "integer"
          format: "int64"
          description: "Total number of messages acknowledged."
        failed:
          type: "integer"
          format: "int64"
          description: "Total number of deliveries that were nacked or timed out."
        expired:
          type: "integer"
          format: "int64"
          description: "Total number of messages removed because their TTL expired."
        outbox:
          type: "integer"
          format: "int64"
          description: "Number of messages on their way to other topics. Absent if 0."
        outbox_bytes:
          type: "integer"
          format: "int64"
          description: "Size of those messages in bytes. Absent if 0."
        unrouted:
          type: "integer"
          format: "int64"
          description: "Total number of messages that matched no subscription. Absent if 0."
        jobsets_open:
          type: "integer"
          format: "int64"
          description: "Number of job sets that are not sealed yet. Absent if 0."
        jobsets_running:
          type: "integer"
          format: "int64"
          description: "Number of sealed job sets with pending jobs. Absent if 0."
        plans:
          type: "integer"
          format: "int64"
          description: "Number of tenants with a plan. Absent if 0."
        pauses:
          type: "integer"
          format: "int64"
          description: "Number of paused tenants and groups. Absent if 0."
        durability:
          type: "string"
          description: "Where a write is stored when it is acknowledged, for example `fsync on a majority`."
      required:
        - "ready"
        - "delayed"
        - "in_flight"
        - "dead"
        - "bytes"
        - "published"
        - "delivered"
        - "acked"
        - "failed"
        - "expired"
    queue.configure:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        visibility_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Visibility timeout: the time until an unacknowledged message is redelivered. In milliseconds. Default: 30000 for a new topic."
        deliveries_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000
          description: "Deliveries after which a failed message moves to the dead-letter queue. Ignored for `<topic>/dead`. 0 means no limit. Default: 16 for a new topic."
        retry_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Redelivery delay after the first nack. It doubles with each further failure. A message that times out is ready again without a delay. In milliseconds. Default: 1000 for a new topic."
        retry_max_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Maximum redelivery delay. It must be at least the first delay. In milliseconds. Default: 300000 for a new topic."
        dedup_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "Deduplication window for publish IDs, and for unique keys with the scope `window`. In milliseconds. Default: 300000 for a new topic."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Time to live of messages that have none of their own, from their due time. 0 means no expiry. Raising or removing it also extends stored messages. In milliseconds. Default: 0 for a new topic."
        messages_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Maximum number of messages. A publish that would exceed it fails with `busy`. 0 means no limit. Default: 0 for a new topic."
        bytes_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Maximum size, including per-message overhead. A publish that would exceed it fails with `busy`. In bytes. 0 means no limit. Default: 0 for a new topic."
        keep_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "How long finished jobs stay in the job history. 0 turns the history off. Each data group keeps up to 64 MiB and drops the oldest jobs first. In milliseconds. Default: 0 for a new topic."
        in_flight_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000
          description: "Maximum number of messages in flight, across all consumers. 0 means no limit. Default: 0 for a new topic."
        rate_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000
          description: "Maximum deliveries per `rate_period_ms`, across all consumers. 0 means no limit. Default: 0 for a new topic."
        rate_period_ms:
          type: "integer"
          format: "int64"
          minimum: 1000
          maximum: 86400000
          description: "Period of `rate_max`. In milliseconds. Default: 1000 for a new topic."
        tenant_in_flight_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000
          description: "Maximum number of messages in flight for each tenant whose plan has no such limit. 0 means no limit. Default: 0 for a new topic."
        tenant_rate_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000
          description: "Maximum deliveries per `tenant_rate_period_ms` for each tenant whose plan has no rate. 0 means no limit. Default: 0 for a new topic."
        tenant_rate_period_ms:
          type: "integer"
          format: "int64"
          minimum: 1000
          maximum: 86400000
          description: "Period of `tenant_rate_max`. In milliseconds. Default: 1000 for a new topic."
        retry_jitter_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Maximum random time that is added to the redelivery delay after a nack, unless the nack sets its own delay. In milliseconds. Default: 0 for a new topic."
        dead_topic:
          type: "string"
          minLength: 0
          maxLength: 512
          description: "Topic that receives the dead letters. An empty string restores the default. A cycle of dead-letter topics and subscriptions is rejected. Default: `<topic>/dead` for a new topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.configure.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    queue.pause:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Pause only this tenant. Its first message in an ordering group blocks that group."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Pause only this ordering group. Not allowed with `tenant`."
        for_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "The pause ends after this many milliseconds. Default: until `queue.resume`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.pause.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    queue.resume:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "End the pause of this tenant."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "End the pause of this ordering group. Not allowed with `tenant`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.resume.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    queue.purge:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        dead:
          type: "boolean"
          description: "Purge the topic's dead-letter queue instead. If the topic has a `dead_topic` and the first request finds no letter, it fails with `invalid`."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.purge.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of messages deleted."
      required:
        - "ok"
        - "count"
    queue.redrive:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "The source is this topic's dead-letter queue `<topic>/dead`, and the dead letters that it has received as the `dead_topic` of other topics. Without `ids`: If the topic has a `dead_topic` and the first request finds no letter, it fails with `invalid`."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Destination topic. Default: the original topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of messages to move. Ignored with `ids`."
          default: 1000
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Move only these messages. An ID of a delayed message in the topic itself makes that message ready immediately, unless `to` is another topic. Not allowed with `group`."
        data:
          description: "New body for the one message in `ids`: any job that is not in flight. It becomes ready, and keeps its ID and its job set. Unless it is dead, it also keeps its place in its group. This also needs the permission `queue.publish` for the destination. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
        data_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `data`. JSON only."
        data_json:
          type: "string"
          description: "JSON text in place of `data`. msgpack only."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Move only the dead letters of this tenant. A request examines a bounded part of the topic, so continue until `after` is absent, even if it found nothing. Messages that arrive after the first request are left out. If the destination is full and nothing was moved, the request fails with `busy`. Not allowed with `ids`."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Move only the dead letters of this ordering group, in the same way. Not allowed with `tenant`."
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "With `tenant` or `group`: the `after` value of the previous response. Requires `tenant` or `group`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.redrive.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of messages moved or made ready."
        more:
          type: "boolean"
          description: "True if the request stopped early because loading messages from disk took half of its `deadline_ms`. Send a new request to move the rest."
        after:
          type: "string"
          description: "With `tenant` or `group`: pass it as `after` to continue. Absent at the end."
      required:
        - "ok"
        - "count"
    queue.drop:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.drop.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of messages deleted, including dead-lettered ones."
      required:
        - "ok"
        - "count"
    queue.top:
      type: "object"
      properties:
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of topics to return."
          default: 100
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    queue.top.reply:
      type: "object"
      properties:
        topics:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Name of the topic."
              ready:
                type: "integer"
                format: "int64"
                description: "Number of messages waiting for a consumer."
              delayed:
                type: "integer"
                format: "int64"
                description: "Number of messages that are scheduled or waiting for a retry."
              in_flight:
                type: "integer"
                format: "int64"
                description: "Number of messages delivered but not yet acknowledged."
              dead:
                type: "integer"
                format: "int64"
                description: "Number of messages in the dead-letter queue."
              bytes:
                type: "integer"
                format: "int64"
                description: "Size of the messages in bytes, including per-message overhead."
              oldest_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds for which the oldest deliverable message has been waiting for a consumer. Messages of tenants that are paused or at their own limit do not count."
              published:
                type: "integer"
                format: "int64"
                description: "Total number of messages published."
              delivered:
                type: "integer"
                format: "int64"
                description: "Total number of deliveries, including redeliveries."
              acked:
                type: "integer"
                format: "int64"
                description: "Total number of messages acknowledged."
              failed:
                type: "integer"
                format: "int64"
                description: "Total number of deliveries that were nacked or timed out."
              expired:
                type: "integer"
                format: "int64"
                description: "Total number of messages removed because their TTL expired."
              paused:
                type: "boolean"
                description: "Whether delivery is paused."
              outbox:
                type: "integer"
                format: "int64"
                description: "Number of messages on their way to other topics. Absent if 0."
              outbox_bytes:
                type: "integer"
                format: "int64"
                description: "Size of those messages in bytes. Absent if 0."
            required:
              - "topic"
              - "ready"
              - "delayed"
              - "in_flight"
              - "dead"
              - "bytes"
              - "oldest_ms"
              - "published"
              - "delivered"
              - "acked"
              - "failed"
              - "expired"
              - "paused"
          description: "The topics."
      required:
        - "topics"
    queue.table:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only topics whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of topics to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    queue.table.reply:
      type: "object"
      properties:
        topics:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Name of the topic."
              ready:
                type: "integer"
                format: "int64"
                description: "Number of messages waiting for a consumer."
              delayed:
                type: "integer"
                format: "int64"
                description: "Number of messages that are scheduled or waiting for a retry."
              in_flight:
                type: "integer"
                format: "int64"
                description: "Number of messages delivered but not yet acknowledged."
              dead:
                type: "integer"
                format: "int64"
                description: "Number of messages in the dead-letter queue."
              bytes:
                type: "integer"
                format: "int64"
                description: "Size of the messages in bytes, including per-message overhead."
              oldest_ms:
                type: "integer"
                format: "int64"
                description: "Milliseconds for which the oldest deliverable message has been waiting for a consumer. Messages of tenants that are paused or at their own limit do not count."
              published:
                type: "integer"
                format: "int64"
                description: "Total number of messages published."
              delivered:
                type: "integer"
                format: "int64"
                description: "Total number of deliveries, including redeliveries."
              acked:
                type: "integer"
                format: "int64"
                description: "Total number of messages acknowledged."
              failed:
                type: "integer"
                format: "int64"
                description: "Total number of deliveries that were nacked or timed out."
              expired:
                type: "integer"
                format: "int64"
                description: "Total number of messages removed because their TTL expired."
              paused:
                type: "boolean"
                description: "Whether delivery is paused."
              outbox:
                type: "integer"
                format: "int64"
                description: "Number of messages on their way to other topics. Absent if 0."
              outbox_bytes:
                type: "integer"
                format: "int64"
                description: "Size of those messages in bytes. Absent if 0."
            required:
              - "topic"
              - "ready"
              - "delayed"
              - "in_flight"
              - "dead"
              - "bytes"
              - "oldest_ms"
              - "published"
              - "delivered"
              - "acked"
              - "failed"
              - "expired"
              - "paused"
          description: "The topics."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "topics"
    queue.job:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Message ID or delivery ID."
        unique_key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Instead of `id`: the unique key that the job holds in `topic`. Requires `topic`. Not allowed with `id`."
        tenant:
          type: "string"
          minLength: 0
          maxLength: 512
          description: "With `unique_key`: the tenant of the job, or an empty string for none. Without this field, only jobs without a tenant match, and a miss fails with `invalid` if the topic has messages of tenants. Requires `unique_key`."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `not_found` unless the message belongs to this topic."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Respond when the job is `done`, `dead` or `removed`, or with its current state after this many milliseconds. Without `keep_ms`, a job that ends is `not_found`."
        after_revision:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "With `wait_ms`: also respond as soon as the job's `revision` differs from this. Requires `wait_ms`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `unique_key`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "unique_key"
    queue.job.reply:
      type: "object"
      properties:
        id:
          type: "string"
          description: "Message ID. Present if the request had `unique_key`."
        topic:
          type: "string"
          description: "Topic of the message."
        state:
          type: "string"
          description: "`ready`, `delayed`, `in_flight`, `dead`, `done` (acknowledged) or `removed`."
        attempts:
          type: "integer"
          format: "int64"
          description: "Number of deliveries."
        failures:
          type: "integer"
          format: "int64"
          description: "Number of deliveries that were nacked or timed out."
        published_at:
          type: "integer"
          format: "int64"
          description: "Publish time in Unix milliseconds. 0 if the message was deleted before any recorded delivery."
        consumer:
          type: "string"
          description: "Name or client ID of the latest consumer, if recorded."
        taken_at:
          type: "integer"
          format: "int64"
          description: "Time of the latest delivery in Unix milliseconds, if recorded."
        ended_at:
          type: "integer"
          format: "int64"
          description: "Time when the job ended, in Unix milliseconds. Absent until then."
        reason:
          type: "string"
          description: "Reason for the latest failure, if one was given."
        progress:
          description: "Latest value from `queue.progress`, if any."
        progress_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `progress`. JSON only."
        result:
          description: "The `value` from `queue.ack`, if any."
        result_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `result`. JSON only."
        tenant:
          type: "string"
          description: "The job's tenant, if it has one."
        replaced_by:
          type: "string"
          description: "If a job with `unique.replace` has removed this one: its message ID."
        waiting_for:
          type: "object"
          additionalProperties:
            type: "string"
          description: "The `topic` and `name` of the set of its last `queue.wait_for`, until the job fails or ends."
        revision:
          type: "string"
          description: "An opaque string that changes with `state`, `attempts` and `progress`."
        tries:
          type: "array"
          items:
            type: "object"
            properties:
              consumer:
                type: "string"
                description: "Name or client ID of the consumer."
              taken_at:
                type: "integer"
                format: "int64"
                description: "Delivery time in Unix milliseconds."
              ended_at:
                type: "integer"
                format: "int64"
                description: "Failure time in Unix milliseconds."
              end:
                type: "string"
                description: "`failed` (nacked) or `timed_out`."
              reason:
                type: "string"
                description: "The `reason` from `queue.nack`, if any."
            required:
              - "consumer"
              - "taken_at"
              - "ended_at"
              - "end"
          description: "The last 8 failed deliveries. Absent if none are recorded."
      required:
        - "topic"
        - "state"
        - "attempts"
        - "failures"
        - "published_at"
    queue.progress:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delivery IDs. Each one succeeds or fails separately."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        value:
          description: "Any value that describes the progress. It replaces the previous one. At most 4096 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
        v:
          description: "Alias of `value`, with the same type and limits."
        value_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `value`. JSON only."
        value_json:
          type: "string"
          description: "JSON text in place of `value`. msgpack only."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "value"
            -
              required:
                - "v"
            -
              required:
                - "value_base64"
            -
              required:
                - "value_json"
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.progress.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True if every message was updated."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              ok:
                type: "boolean"
                description: "Whether this message was updated."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "ok"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "ok"
    queue.subscribe:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Source topic."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Destination topic. The token needs permission to publish there."
        filter:
          description: "Object that maps header names to conditions, all of which must hold. A condition is a string, a list of strings, or an object with one of `equals`, `one_of`, `prefix` and `exists`. If a message lacks the exact name, a header in another case counts, except for `exists: false`. Default: all messages."
        filter_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `filter`. JSON only."
        filter_json:
          type: "string"
          description: "JSON text in place of `filter`. msgpack only."
        force:
          type: "boolean"
          description: "Add a first subscription although the topic is paused, has limits on delivery or has a consumer. None of these gets or affects its new messages."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "to"
    queue.subscribe.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True."
      required:
        - "ok"
    queue.unsubscribe:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Source topic."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Destination topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "to"
    queue.unsubscribe.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True."
        deleted:
          type: "boolean"
          description: "True if the subscription existed."
      required:
        - "ok"
        - "deleted"
    queue.subscriptions:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "List only the subscriptions to this topic. Required if the token's permission is limited to a prefix. Default: all topics."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of subscriptions to return."
          default: 1000
        after:
          type: "string"
          minLength: 1
          maxLength: 1032
          description: "The `after` of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    queue.subscriptions.reply:
      type: "object"
      properties:
        subscriptions:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Source topic."
              to:
                type: "string"
                description: "Destination topic."
              filter:
                description: "The filter. Absent if all messages are copied."
              filter_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `filter`. JSON only."
              created_at:
                type: "integer"
                format: "int64"
                description: "Time of the first `queue.subscribe`, in Unix milliseconds."
            required:
              - "topic"
              - "to"
              - "created_at"
          description: "The subscriptions."
        after:
          type: "string"
          description: "Cursor for the next page. Absent on the last page."
      required:
        - "subscriptions"
    queue.tenants:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of tenants to return."
          default: 100
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only this tenant."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.tenants.reply:
      type: "object"
      properties:
        tenants:
          type: "array"
          items:
            type: "object"
            properties:
              tenant:
                type: "string"
                description: "Name of the tenant. It is empty for the messages without a tenant."
              ready:
                type: "integer"
                format: "int64"
                description: "Number of messages waiting for a consumer."
              delayed:
                type: "integer"
                format: "int64"
                description: "Number of messages that are scheduled or waiting for a retry."
              in_flight:
                type: "integer"
                format: "int64"
                description: "Number of messages delivered but not yet acknowledged."
              bytes:
                type: "integer"
                format: "int64"
                description: "Size of the messages in bytes, including per-message overhead."
            required:
              - "tenant"
              - "ready"
              - "delayed"
              - "in_flight"
              - "bytes"
          description: "The tenants."
        count:
          type: "integer"
          format: "int64"
          description: "Number of tenants, including those beyond `limit`."
      required:
        - "tenants"
        - "count"
    queue.consumers:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.consumers.reply:
      type: "object"
      properties:
        consumers:
          type: "array"
          items:
            type: "object"
            properties:
              consumer:
                type: "string"
                description: "The `consumer` of its requests, or else the name of its client."
              address:
                type: "string"
                description: "IP address from which it connects."
              waiting:
                type: "integer"
                format: "int64"
                description: "Number of its long polls in progress."
              last_seen_at:
                type: "integer"
                format: "int64"
                description: "When it last had a request in flight, in Unix milliseconds."
            required:
              - "consumer"
              - "waiting"
              - "last_seen_at"
          description: "The consumers, ordered by name. Requests with the same name and address count as one consumer."
      required:
        - "consumers"
    queue.outbox:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Source topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of destinations to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "The `after` of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.outbox.reply:
      type: "object"
      properties:
        outboxes:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Source topic."
              to:
                type: "string"
                description: "Destination topic."
              count:
                type: "integer"
                format: "int64"
                description: "Number of messages. While a backup runs, it includes those that were delivered since the backup began."
              bytes:
                type: "integer"
                format: "int64"
                description: "Size of the messages in bytes, including per-message overhead."
              oldest_ms:
                type: "integer"
                format: "int64"
                description: "Age of the oldest message in milliseconds."
            required:
              - "topic"
              - "to"
              - "count"
              - "bytes"
              - "oldest_ms"
          description: "One item for each destination with waiting messages."
        after:
          type: "string"
          description: "Cursor for the next page. Absent on the last page."
      required:
        - "outboxes"
    limit.take:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the limiter. It is created on first use."
        rate:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000000
          description: "Number of tokens that the limiter regains in each period."
        per_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 2592000000
          description: "Length of the period in milliseconds. A name has a separate limiter for each period, and up to four in use."
          default: 1000
        burst:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000000
          description: "Number of tokens in a full limiter. Default: `rate`."
        cost:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 1000000000
          description: "Number of tokens to take, at most `burst`. 0 takes nothing and reports whether one token is available."
          default: 1
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
        - "rate"
    limit.take.reply:
      type: "object"
      properties:
        allowed:
          type: "boolean"
          description: "True if the tokens were taken."
        remaining:
          type: "integer"
          format: "int64"
          description: "Number of whole tokens left."
        retry_after_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the limiter has enough tokens for this request. 0 if it was allowed."
      required:
        - "allowed"
        - "remaining"
        - "retry_after_ms"
    quota.set:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Prefix of the names, which must not end in `*`. The name of a cache entry is `CACHE/KEY`, or only the key in the default cache."
        bytes_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Maximum size in bytes, including overhead. 0 means no limit. Default: 0."
        objects_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Maximum number of messages, cache entries and locks. 0 means no limit. Default: 0."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "prefix"
    quota.set.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    quota.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only quotas whose prefix starts with this text."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of quotas to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    quota.list.reply:
      type: "object"
      properties:
        quotas:
          type: "array"
          items:
            type: "object"
            properties:
              prefix:
                type: "string"
                description: "Prefix of the quota."
              bytes_max:
                type: "integer"
                format: "int64"
                description: "Maximum size in bytes. 0 means no limit."
              objects_max:
                type: "integer"
                format: "int64"
                description: "Maximum number of objects. 0 means no limit."
              bytes:
                type: "integer"
                format: "int64"
                description: "Bytes in use, including those under nested quotas."
              objects:
                type: "integer"
                format: "int64"
                description: "Number of objects, including those under nested quotas."
              waiting_bytes:
                type: "integer"
                format: "int64"
                description: "Bytes that wait in outboxes for subscribers or for topics outside the prefix. They have a separate allowance of `bytes_max`."
              waiting_objects:
                type: "integer"
                format: "int64"
                description: "Number of those messages. Their allowance is `objects_max`."
            required:
              - "prefix"
              - "bytes_max"
              - "objects_max"
              - "bytes"
              - "objects"
              - "waiting_bytes"
              - "waiting_objects"
          description: "The quotas."
        memory:
          type: "array"
          items:
            type: "object"
            properties:
              prefix:
                type: "string"
                description: "Prefix of the quota. The line excludes nested quotas."
              token:
                type: "string"
                description: "Name of the token. Tokens are listed only with the permission `token.list`. The line for the rest has neither `prefix` nor `token`."
              bytes:
                type: "integer"
                format: "int64"
                description: "Sum of the following sizes. Each is in bytes, and absent if it is 0."
              messages:
                type: "integer"
                format: "int64"
                description: "Messages in memory, including outboxes, and the index of those on disk."
              caches:
                type: "integer"
                format: "int64"
                description: "Cache entries."
              locks:
                type: "integer"
                format: "int64"
                description: "Locks with their holders and waiters."
              publish_ids:
                type: "integer"
                format: "int64"
                description: "Publish IDs and unique keys that are kept for deduplication."
              jobs:
                type: "integer"
                format: "int64"
                description: "Job records and results."
              watermarks:
                type: "integer"
                format: "int64"
                description: "Records with which the relay and the scheduler drop duplicates."
              fences:
                type: "integer"
                format: "int64"
                description: "Highest fencing tokens of topics and caches."
              settings:
                type: "integer"
                format: "int64"
                description: "Topics, caches, subscriptions and schedules, without their data."
              sessions:
                type: "integer"
                format: "int64"
                description: "Sessions."
              keyed_responses:
                type: "integer"
                format: "int64"
                description: "Responses that are stored under an `Idempotency-Key`."
              responses:
                type: "integer"
                format: "int64"
                description: "Responses that are stored for the retries of a request ID."
            required:
              - "bytes"
          description: "Who holds memory on the responding node: a line for each listed quota. The first page of a request without `prefix` also has lines for tokens and for the rest. Data in Redis is not included."
        after:
          type: "string"
          description: "Cursor for the next page. Absent on the last page."
      required:
        - "quotas"
    quota.delete:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Prefix of the quota."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "prefix"
    quota.delete.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        deleted:
          type: "boolean"
          description: "False if the quota did not exist."
      required:
        - "ok"
        - "deleted"
    cache.get:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key to read."
        k:
          description: "Alias of `key`, with the same type and limits."
        keys:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Keys to read in one request."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        consistency:
          type: "string"
          enum:
            - "local"
            - "linearizable"
            - "position"
          description: "`linearizable` returns the same without relying on clocks. `position` allows the node's own copy if it is no older than `position`, and `local` allows any copy. Both can be out of date. Default: the latest acknowledged write."
        fill_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds that this client needs to compute the value. After that, the next waiter gets a fill token. 0 is a plain read. Not allowed with `keys`. Default: 0."
        fill_token:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Releases this fill token without storing a value, so that the next waiter can fill the entry. Each further release in a row gives tokens to twice as many waiters. Not allowed with `keys`."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds to wait while another client fills a missing entry. If this is at least `fill_ms`, and that is at least 10000, the request also waits for the next client that gets a token, but ends one second before its deadline. Requires `fill_ms`. Default: 0."
        takeover_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 600000
          description: "If the key is missing and its fill token is at least this many milliseconds old, this request gets the next token without waiting. Requires `fill_ms` or `fill_token`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `key` and `keys`."
      allOf:
        -
          oneOf:
            -
              required:
                - "key"
            -
              required:
                - "k"
            -
              required:
                - "keys"
    cache.get.reply:
      type: "object"
      properties:
        found:
          type: "boolean"
          description: "Whether the entry exists. Present if the request had `key`."
        value:
          description: "The value, if found."
        value_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `value`. JSON only."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry, if found. It increases with every write."
        stale:
          type: "boolean"
          description: "Present and true if the soft TTL has expired."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the entry expires. Absent if it has no TTL."
        soft_ttl_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the entry becomes stale. Absent if it has no soft TTL or is already stale."
        fill_token:
          type: "string"
          description: "Present if this client should compute the value. Pass it to `cache.put`."
        tags:
          type: "array"
          items:
            type: "string"
          description: "Tags of the entry, if it has any."
        entries:
          type: "array"
          items:
            type: "object"
            properties:
              key:
                type: "string"
                description: "The key from the request."
              found:
                type: "boolean"
                description: "Whether the entry exists."
              value:
                description: "The value, if found."
              value_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `value`. JSON only."
              encoding:
                type: "string"
                description: "`msgpack` if `value_base64` holds a msgpack value that has no JSON form. JSON only."
              version:
                type: "integer"
                format: "int64"
                description: "Version of the entry, if found."
              stale:
                type: "boolean"
                description: "Present and true if the soft TTL has expired."
              tags:
                type: "array"
                items:
                  type: "string"
                description: "Tags of the entry, if it has any."
            required:
              - "key"
              - "found"
          description: "One item per key, in request order. Present if the request had `keys`."
    cache.put:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry. Requires `value`."
        k:
          description: "Alias of `key`, with the same type and limits."
        entries:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "object"
            properties:
              key:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Key of the entry."
              value:
                description: "Any JSON or msgpack value. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
              value_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `value`. JSON only."
              value_json:
                type: "string"
                description: "JSON text in place of `value`. msgpack only."
              ttl_ms:
                type: "integer"
                format: "int64"
                minimum: 1
                maximum: 31536000000
                description: "Time to live of the entry in milliseconds. Default: the cache's `ttl_ms`."
              soft_ttl_ms:
                type: "integer"
                format: "int64"
                minimum: 1
                maximum: 31536000000
                description: "Milliseconds until the entry becomes stale."
              tags:
                type: "array"
                minItems: 1
                maxItems: 16
                items:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                description: "Tags of the entry."
            additionalProperties: false
            required:
              - "key"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "value"
                  -
                    required:
                      - "value_base64"
                  -
                    required:
                      - "value_json"
          description: "Entries with different keys to store in one request. It is not atomic: an entry that does not fit the cache fails alone. An invalid or forbidden entry rejects the whole request."
        value:
          description: "Any JSON or msgpack value. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
        v:
          description: "Alias of `value`, with the same type and limits."
        value_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `value`. JSON only."
        value_json:
          type: "string"
          description: "JSON text in place of `value`. msgpack only."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Time to live of the entry in milliseconds. Not allowed with `entries`. Default: the cache's `ttl_ms`."
        soft_ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Milliseconds until the entry becomes stale. A stale entry is still returned while one client refreshes it. It must not exceed `ttl_ms`. Not allowed with `entries`."
        tags:
          type: "array"
          minItems: 1
          maxItems: 16
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Names by which `cache.invalidate` can delete the entry. They replace its earlier tags. The entry needs a TTL, which can be the cache's. Not allowed with `entries`."
        if_version:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Compare-and-set: fail with `version_mismatch` unless the entry has this version. 0 requires that the entry does not exist. Not allowed with `entries`."
        if_absent:
          type: "boolean"
          description: "Fail with `exists` if the entry exists. Not allowed with `entries`."
          default: false
        fill_token:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fill token from `cache.get`. The request fails with `void_token` if the key was written, deleted or invalidated after the token was issued, or if one of `tags` was invalidated. Not allowed with `entries`."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fencing token of a lock. The request fails with `stale_fence` if a higher token has been seen under the same `fence_name`. Not allowed with `entries`."
        fence_name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name under which fencing tokens are compared, usually the name of the lock. The key must contain a `{tag}`, and the name covers the keys of this cache with that tag. Requires `fence`. Default: one name per key."
        use_reserve:
          type: "boolean"
          description: "For a worker that stores the outcome of an accepted job. The entry may use up to twice the limits of a quota."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `key` and `entries`."
      allOf:
        -
          oneOf:
            -
              required:
                - "value"
            -
              required:
                - "v"
            -
              required:
                - "value_base64"
            -
              required:
                - "value_json"
            -
              required:
                - "entries"
        -
          oneOf:
            -
              required:
                - "key"
            -
              required:
                - "k"
            -
              required:
                - "entries"
    cache.put.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        version:
          type: "integer"
          format: "int64"
          description: "New version of the entry. Present if the request had `key`."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              key:
                type: "string"
                description: "The key from the request."
              version:
                type: "integer"
                format: "int64"
                description: "New version of the entry, if it was stored."
              code:
                type: "string"
                description: "Error code if it was not stored: `too_large` or `full`."
            required:
              - "key"
          description: "One result per entry, in request order. Present if the request had `entries`. `ok` is false if any has a `code`."
      required:
        - "ok"
    cache.delete:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key to delete."
        k:
          description: "Alias of `key`, with the same type and limits."
        keys:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Keys to delete in one request."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        if_version:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Fail with `version_mismatch` unless the entry has this version. 0 requires that the entry does not exist. Not allowed with `keys`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `key` and `keys`."
      allOf:
        -
          oneOf:
            -
              required:
                - "key"
            -
              required:
                - "k"
            -
              required:
                - "keys"
    cache.delete.reply:
      type: "object"
      properties:
        deleted:
          type: "boolean"
          description: "Whether the entry existed. Present if the request had `key`."
        version:
          type: "integer"
          format: "int64"
          description: "Version assigned to the deletion. Present if the request had `key`."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              key:
                type: "string"
                description: "The key from the request."
              deleted:
                type: "boolean"
                description: "Whether the entry existed and was deleted."
              version:
                type: "integer"
                format: "int64"
                description: "Version assigned to the deletion."
              code:
                type: "string"
                description: "Error code if this key failed."
            required:
              - "key"
              - "deleted"
          description: "One result per key, in request order. Present if the request had `keys`."
    cache.touch:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry."
        k:
          description: "Alias of `key`, with the same type and limits."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "New TTL in milliseconds from now."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "ttl_ms"
      allOf:
        -
          oneOf:
            -
              required:
                - "key"
            -
              required:
                - "k"
    cache.touch.reply:
      type: "object"
      properties:
        touched:
          type: "boolean"
          description: "False if the entry does not exist."
      required:
        - "touched"
    cache.add:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the counter."
        k:
          description: "Alias of `key`, with the same type and limits."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        delta:
          type: "integer"
          format: "int64"
          minimum: -9223372036854775808
          maximum: 9223372036854775807
          description: "Amount to add. A negative amount decrements the counter."
        initial:
          type: "integer"
          format: "int64"
          minimum: -9223372036854775808
          maximum: 9223372036854775807
          description: "Starting value of a new counter, before `delta` is added. Default: 0."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "TTL of a new counter in milliseconds. An existing counter keeps its expiry time. Default: the cache's `ttl_ms`."
        use_reserve:
          type: "boolean"
          description: "For a worker that stores the outcome of an accepted job. The entry may use up to twice the limits of a quota."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "delta"
      allOf:
        -
          oneOf:
            -
              required:
                - "key"
            -
              required:
                - "k"
    cache.add.reply:
      type: "object"
      properties:
        value:
          type: "integer"
          format: "int64"
          description: "Value after the addition."
        version:
          type: "integer"
          format: "int64"
          description: "New version of the entry."
      required:
        - "value"
        - "version"
    cache.invalidate:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delete only entries whose key starts with this prefix. Default: all keys."
        tags:
          type: "array"
          minItems: 1
          maxItems: 16
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delete only entries with any of these tags. The cost does not depend on their number. Not allowed with `prefix`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.invalidate.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of entries deleted. Absent if the request had `tags`."
      required:
        - "ok"
    cache.configure:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        bytes_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Size limit in bytes, divided evenly among the data groups. It must be at least 64 KiB per group. 0 restores the default. Embedded engine only. Default: 64 MiB per data group for a new cache."
        policy:
          type: "string"
          enum:
            - "s3fifo"
            - "lru"
            - "none"
          description: "Eviction policy: S3-FIFO, least recently used, or `none`. With `none`, the cache never evicts, and rejects writes at its limit with 507 `full`. The Redis engine accepts only `none`. Default: `s3fifo` for a new cache."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "TTL in milliseconds for new entries that have none of their own. 0 means no expiry. Default: 0 for a new cache."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.configure.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    cache.stats:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: all caches."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.stats.reply:
      type: "object"
      properties:
        entries:
          type: "integer"
          format: "int64"
          description: "Number of entries."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size of the entries in bytes, including per-entry overhead."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Size limit in bytes, summed over the data groups in which the cache exists. 0 means no limit."
        hits:
          type: "integer"
          format: "int64"
          description: "Number of reads that found an entry."
        misses:
          type: "integer"
          format: "int64"
          description: "Number of reads that found no entry."
        evicted:
          type: "integer"
          format: "int64"
          description: "Number of entries evicted to free memory."
        expired:
          type: "integer"
          format: "int64"
          description: "Number of entries removed because their TTL expired."
        policy:
          type: "string"
          description: "Eviction policy, if the request names a cache."
        node:
          type: "string"
          description: "The responding node. `hits` and `misses` count only the reads that it has served since it started. Absent with the Redis engine, where they are sums over all nodes."
        durability:
          type: "string"
          description: "Where a write is stored when it is acknowledged, for example `fsync on a majority`."
      required:
        - "entries"
        - "bytes"
        - "bytes_max"
        - "hits"
        - "misses"
        - "evicted"
        - "expired"
    cache.drop:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "cache"
    cache.drop.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of entries deleted."
      required:
        - "ok"
        - "count"
    cache.top:
      type: "object"
      properties:
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of caches to return."
          default: 100
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.top.reply:
      type: "object"
      properties:
        caches:
          type: "array"
          items:
            type: "object"
            properties:
              cache:
                type: "string"
                description: "Name of the cache."
              entries:
                type: "integer"
                format: "int64"
                description: "Number of entries."
              bytes:
                type: "integer"
                format: "int64"
                description: "Size of the entries in bytes, including per-entry overhead."
              bytes_max:
                type: "integer"
                format: "int64"
                description: "Size limit in bytes, summed over the data groups in which the cache exists. 0 means no limit."
              hits:
                type: "integer"
                format: "int64"
                description: "Number of reads that found an entry."
              misses:
                type: "integer"
                format: "int64"
                description: "Number of reads that found no entry."
              fills:
                type: "integer"
                format: "int64"
                description: "Number of entries stored with a fill token since the nodes started."
              evicted:
                type: "integer"
                format: "int64"
                description: "Number of entries evicted to free memory."
              expired:
                type: "integer"
                format: "int64"
                description: "Number of entries removed because their TTL expired."
            required:
              - "cache"
              - "entries"
              - "bytes"
              - "bytes_max"
              - "hits"
              - "misses"
              - "fills"
              - "evicted"
              - "expired"
          description: "The caches."
      required:
        - "caches"
    schedule.set:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the schedule."
        cron:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cron expression: five fields, six with the second first, or a shortcut such as `@daily`. An expression that never fires is rejected."
        every_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 31536000000
          description: "Interval between firings, in milliseconds. The first firing is one interval after the request."
        timezone:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "IANA time zone of `cron`, such as `Europe/Berlin`. With `every_ms`, only `UTC`. Default: `UTC`."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic that receives the messages."
        data:
          description: "Message body. With the headers it can have up to 256 KiB. Default: `null`."
        data_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `data`. JSON only."
        data_json:
          type: "string"
          description: "JSON text in place of `data`. msgpack only."
        headers:
          type: "object"
          maxProperties: 64
          propertyNames:
            type: "string"
            minLength: 1
            maxLength: 512
          additionalProperties:
            type: "string"
            minLength: 0
            maxLength: 4096
          description: "Up to 62 message headers, as an object of strings."
        priority:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9
          description: "Priority of the messages. Higher priorities are delivered first."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Ordering group of the messages."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Tenant of the messages."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Time to live of each message, in milliseconds. Default: the topic's TTL."
        missed:
          type: "string"
          enum:
            - "once"
            - "skip"
            - "all"
          description: "What to publish once the schedule is more than 5 s behind. `once`: the latest due firing. `skip`: that firing only if it is at most 5 s late. `all`: the latest 1000."
          default: "once"
        overlap:
          type: "string"
          enum:
            - "allow"
            - "skip"
          description: "`skip` drops a firing while the schedule's previous message is waiting or in flight. `allow` always publishes."
          default: "allow"
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
        - "topic"
      description: "Pass exactly one of `cron` and `every_ms`."
      allOf:
        -
          oneOf:
            -
              required:
                - "cron"
            -
              required:
                - "every_ms"
    schedule.set.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        next_at:
          type: "integer"
          format: "int64"
          description: "Next firing time in Unix milliseconds. Absent if the schedule is paused."
      required:
        - "ok"
    schedule.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only schedules whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of schedules to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    schedule.list.reply:
      type: "object"
      properties:
        schedules:
          type: "array"
          items:
            type: "object"
            properties:
              name:
                type: "string"
                description: "Name of the schedule."
              cron:
                type: "string"
                description: "Cron expression, if the schedule has one."
              every_ms:
                type: "integer"
                format: "int64"
                description: "Interval in milliseconds, if the schedule has one."
              timezone:
                type: "string"
                description: "Time zone of the cron expression."
              topic:
                type: "string"
                description: "Topic that receives the messages."
              data:
                description: "Message body."
              data_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `data`. JSON only."
              encoding:
                type: "string"
                description: "`msgpack` if `data_base64` holds a msgpack value that has no JSON form. JSON only."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Message headers, without the two that the scheduler adds."
              priority:
                type: "integer"
                format: "int64"
                description: "Priority of the messages. Absent if 0."
              group:
                type: "string"
                description: "Ordering group of the messages, if any."
              tenant:
                type: "string"
                description: "Tenant of the messages, if any."
              ttl_ms:
                type: "integer"
                format: "int64"
                description: "Time to live of each message in milliseconds, if set."
              missed:
                type: "string"
                description: "`once`, `skip` or `all`."
              overlap:
                type: "string"
                description: "`allow` or `skip`."
              paused:
                type: "boolean"
                description: "Whether the schedule is paused."
              next_at:
                type: "integer"
                format: "int64"
                description: "Next firing time in Unix milliseconds. It is in the past while a firing is delayed. Absent if the schedule is paused."
              last_at:
                type: "integer"
                format: "int64"
                description: "Scheduled time of the latest firing in Unix milliseconds, if any."
              fired:
                type: "integer"
                format: "int64"
                description: "Number of firings that published a message. `schedule.run` does not count."
              skipped:
                type: "integer"
                format: "int64"
                description: "Number of firings that `overlap` dropped."
              blocked:
                type: "boolean"
                description: "Whether `overlap` dropped the latest firing."
            required:
              - "name"
              - "timezone"
              - "topic"
              - "missed"
              - "overlap"
              - "paused"
              - "fired"
              - "skipped"
              - "blocked"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "data"
                  -
                    required:
                      - "data_base64"
          description: "The schedules."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "schedules"
    schedule.pause:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the schedule."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    schedule.pause.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    schedule.resume:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the schedule."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    schedule.resume.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    schedule.run:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the schedule."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    schedule.run.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        id:
          type: "string"
          description: "Message ID. If `overlap` dropped the message, the ID of the unfinished one."
      required:
        - "ok"
    schedule.delete:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the schedule."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    schedule.delete.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        deleted:
          type: "boolean"
          description: "Whether the schedule existed."
      required:
        - "ok"
        - "deleted"
    cluster.info:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cluster.add:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^[A-Za-z0-9._-]{1,64}$"
          description: "Name of the new node: up to 64 letters, digits, dots, dashes and underscores."
        peer:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "`host:port` at which the other nodes reach the new node."
        http:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "`host:port` of the new node's HTTP listener. Default: reported by the node."
        rpc:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "`host:port` of the new node's RPC listener. Default: reported by the node."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
        - "peer"
    cluster.add.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true. The change is complete when `cluster.info` reports `reconciled`."
      required:
        - "ok"
    cluster.promote:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the node to promote."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.promote.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true. The change is complete when `cluster.info` reports `reconciled`."
      required:
        - "ok"
    cluster.remove:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the node to remove."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.remove.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true. The change is complete when `cluster.info` reports `reconciled`."
      required:
        - "ok"
    cluster.replace:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the node to replace."
        peer:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "New `host:port` at which the other nodes reach it. Default: unchanged."
        http:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "New `host:port` of its HTTP listener. Default: unchanged."
        rpc:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "New `host:port` of its RPC listener. Default: unchanged."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.replace.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true. The change is complete when `cluster.info` reports `reconciled`."
      required:
        - "ok"
    cluster.transfer:
      type: "object"
      properties:
        group:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 65535
          description: "Raft group: 0 for locks and cluster metadata, or a data group from 1 to `--groups`. Default: all groups."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the voter that becomes the leader. Default: another voter."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cluster.transfer.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    token.create:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^[A-Za-z0-9._-]{1,64}$"
          description: "Name of the token: up to 64 letters, digits, dots, dashes and underscores."
        role:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "`admin`, `app`, `observer`, or a role created with `role.set`."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 315360000000
          description: "Lifetime of the token in milliseconds. 0 means no expiry. Default: 0."
        hash:
          type: "string"
          minLength: 1
          maxLength: 64
          pattern: "^[0-9a-f]{64}$"
          description: "SHA-256, in lowercase hex, of a complete token (`NAME.SECRET`) that you generated yourself. Without it, the node generates the secret."
        limits:
          type: "string"
          minLength: 1
          maxLength: 100
          description: "Rate limits per node, separated by commas: `calls=N` (requests per second), `in_flight=N` (concurrent requests) and `connections=N` (RPC connections and HTTP event streams)."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
        - "role"
    token.create.reply:
      type: "object"
      properties:
        token:
          type: "string"
          description: "The token, as `NAME.SECRET`. Store it now: it cannot be retrieved later. Absent if the request had `hash`."
        hash:
          type: "string"
          description: "SHA-256 of the token in hex. The cluster stores only this hash."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the token expires. Absent if it never expires."
      required:
        - "hash"
    token.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only tokens whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of tokens to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    token.list.reply:
      type: "object"
      properties:
        tokens:
          type: "array"
          items:
            type: "object"
            properties:
              name:
                type: "string"
                description: "Name of the token."
              role:
                type: "string"
                description: "Role of the token."
              created_at:
                type: "integer"
                format: "int64"
                description: "Creation time in Unix milliseconds."
              rotated_at:
                type: "integer"
                format: "int64"
                description: "Time of the latest rotation in Unix milliseconds, if any."
              expires_at:
                type: "integer"
                format: "int64"
                description: "Expiry time in Unix milliseconds, if the token expires."
              former_until:
                type: "integer"
                format: "int64"
                description: "End of the previous secret's grace period in Unix milliseconds. Absent outside a grace period."
              limits:
                type: "string"
                description: "Rate limits, if the token has any."
            required:
              - "name"
              - "role"
              - "created_at"
          description: "The tokens."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "tokens"
    token.rotate:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the token to rotate."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Grace period of the previous secret in milliseconds. 0 invalidates it immediately."
          default: 86400000
        hash:
          type: "string"
          minLength: 1
          maxLength: 64
          pattern: "^[0-9a-f]{64}$"
          description: "SHA-256, in lowercase hex, of a complete token (`NAME.SECRET`) that you generated yourself. Without it, the node generates the secret."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    token.rotate.reply:
      type: "object"
      properties:
        token:
          type: "string"
          description: "The token, as `NAME.SECRET`. Store it now: it cannot be retrieved later. Absent if the request had `hash`."
        hash:
          type: "string"
          description: "SHA-256 of the token in hex. The cluster stores only this hash."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the token expires. Absent if it never expires."
      required:
        - "hash"
    token.revoke:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the token to revoke."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    token.revoke.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    role.set:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^[A-Za-z0-9._-]{1,64}$"
          description: "Name of the role: up to 64 letters, digits, dots, dashes and underscores."
        rules:
          type: "array"
          minItems: 1
          maxItems: 100
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Permissions. A rule is an operation (`lock.info`), an area (`lock.*`) or `*`, optionally followed by a space and a name prefix."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
        - "rules"
    role.set.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    role.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only roles whose name starts with this prefix."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of roles to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    role.list.reply:
      type: "object"
      properties:
        roles:
          type: "array"
          items:
            type: "object"
            properties:
              name:
                type: "string"
                description: "Name of the role."
              rules:
                type: "array"
                items:
                  type: "string"
                description: "Rules of the role."
            required:
              - "name"
              - "rules"
          description: "The roles."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "roles"
    role.delete:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the role to delete."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "name"
    role.delete.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    audit.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only entries whose operation starts with this prefix, such as `token.`."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of entries to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    audit.list.reply:
      type: "object"
      properties:
        notes:
          type: "array"
          items:
            type: "object"
            properties:
              at:
                type: "integer"
                format: "int64"
                description: "Time of the operation in Unix milliseconds."
              token:
                type: "string"
                description: "Name of the caller's token."
              operation:
                type: "string"
                description: "Name of the operation."
              name:
                type: "string"
                description: "Name of the affected lock, topic, cache, node, token or role."
              from:
                type: "string"
                description: "Network address of the caller."
              tenant:
                type: "string"
                description: "The tenant that the request selected, if any."
              group:
                type: "string"
                description: "The ordering group that the request selected, if any."
            required:
              - "at"
              - "token"
              - "operation"
              - "name"
              - "from"
          description: "The audit entries."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "notes"
    queue.return:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Delivery IDs. Each one succeeds or fails separately."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless every message belongs to this topic."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 2592000000
          description: "Milliseconds until the messages are ready again."
        snooze:
          type: "boolean"
          description: "The handler ran and asked for this. When the message is due, it goes behind the ready messages instead of keeping its position. It also loses the mark `alone`."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      description: "Pass exactly one of `id` and `ids`."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.return.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "True if every message was requeued."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "The ID from the request."
              ok:
                type: "boolean"
                description: "Whether this message was requeued."
              code:
                type: "string"
                description: "Error code if this ID failed, for example `gone`."
            required:
              - "id"
              - "ok"
          description: "One result per ID, in request order. Present if the request had `ids`."
      required:
        - "ok"
    queue.discard_lost:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.discard_lost.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of messages deleted."
        more:
          type: "boolean"
          description: "True if the request stopped at its limit of 16,384 messages. Send a new request to delete the rest."
      required:
        - "ok"
        - "count"
    queue.find:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only topics whose name starts with this prefix."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only topics whose name contains this text, ignoring ASCII case."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "Maximum number of topics to return from this part of the scan."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Scan cursor: the `after` value of the previous response."
        sort:
          type: "string"
          enum:
            - "name"
            - "ready"
            - "in_flight"
            - "delayed"
            - "dead"
            - "bytes"
          description: "Sort by name in ascending order, or by a counter in descending order."
          default: "name"
        below:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Return only topics ranked after the topic that has this `below` value. Use it to get the next page of a ranking."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only caches whose name starts with this prefix."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only caches whose name contains this text, ignoring ASCII case."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "Maximum number of caches to return."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Scan cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    cache.find:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache. Default: `default`."
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only keys that start with this prefix."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only keys that contain this text, ignoring ASCII case."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "Stop after finding this many keys. The scan finishes its current hash bucket, or its SCAN page with the Redis engine, so it can return more."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Scan cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    jobset.open:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        on_complete:
          type: "object"
          properties:
            topic:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Destination of the next step."
            data:
              description: "Message body: any JSON or msgpack value. At most 262144 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
            data_base64:
              type: "string"
              contentEncoding: "base64"
              description: "Raw bytes in place of `data`. JSON only."
            data_json:
              type: "string"
              description: "JSON text in place of `data`. msgpack only."
            publish_id:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
            unique:
              type: "object"
              properties:
                key:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                  description: "Uniqueness key within the topic and the tenant."
                scope:
                  type: "string"
                  enum:
                    - "queued"
                    - "acked"
                    - "window"
                  description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
                  default: "queued"
                replace:
                  type: "boolean"
                  description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
                  default: false
                delay_max_ms:
                  type: "integer"
                  format: "int64"
                  minimum: 1
                  maximum: 2592000000
                  description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
              additionalProperties: false
              required:
                - "key"
              description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
            delay_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 2592000000
              description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
            deliver_at:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9007199254740991
              description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
            priority:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9
              description: "Messages with a higher priority are delivered first. Default: 0."
            group:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Ordering group. Its messages are delivered in order, one at a time."
            ttl_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 31536000000
              description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
            headers:
              type: "object"
              maxProperties: 57
              propertyNames:
                type: "string"
                minLength: 1
                maxLength: 512
              additionalProperties:
                type: "string"
                minLength: 0
                maxLength: 4096
              description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
            tenant:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
          additionalProperties: false
          required:
            - "topic"
          allOf:
            -
              oneOf:
                -
                  required:
                    - "data"
                -
                  required:
                    - "data_base64"
                -
                  required:
                    - "data_json"
          description: "Message to publish once, when the set is sealed and no job is pending. It takes the message options of `queue.publish`, with up to 57 headers."
        on_success:
          type: "object"
          properties:
            topic:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Destination of the next step."
            data:
              description: "Message body: any JSON or msgpack value. At most 262144 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
            data_base64:
              type: "string"
              contentEncoding: "base64"
              description: "Raw bytes in place of `data`. JSON only."
            data_json:
              type: "string"
              description: "JSON text in place of `data`. msgpack only."
            publish_id:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
            unique:
              type: "object"
              properties:
                key:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                  description: "Uniqueness key within the topic and the tenant."
                scope:
                  type: "string"
                  enum:
                    - "queued"
                    - "acked"
                    - "window"
                  description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
                  default: "queued"
                replace:
                  type: "boolean"
                  description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
                  default: false
                delay_max_ms:
                  type: "integer"
                  format: "int64"
                  minimum: 1
                  maximum: 2592000000
                  description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
              additionalProperties: false
              required:
                - "key"
              description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
            delay_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 2592000000
              description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
            deliver_at:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9007199254740991
              description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
            priority:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9
              description: "Messages with a higher priority are delivered first. Default: 0."
            group:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Ordering group. Its messages are delivered in order, one at a time."
            ttl_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 31536000000
              description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
            headers:
              type: "object"
              maxProperties: 57
              propertyNames:
                type: "string"
                minLength: 1
                maxLength: 512
              additionalProperties:
                type: "string"
                minLength: 0
                maxLength: 4096
              description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
            tenant:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
          additionalProperties: false
          required:
            - "topic"
          allOf:
            -
              oneOf:
                -
                  required:
                    - "data"
                -
                  required:
                    - "data_base64"
                -
                  required:
                    - "data_json"
          description: "Message to publish once, when the set is sealed and every job is done, even after a redrive. It has the same fields as `on_complete`."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 31536000000
          description: "An open set expires this many milliseconds after its last addition. Its pending jobs are then removed."
          default: 604800000
        keep_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 31536000000
          description: "Milliseconds to keep the set and its results after it has ended."
          default: 604800000
        on_abort:
          type: "object"
          properties:
            topic:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Destination of the next step."
            data:
              description: "Message body: any JSON or msgpack value. At most 262144 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
            data_base64:
              type: "string"
              contentEncoding: "base64"
              description: "Raw bytes in place of `data`. JSON only."
            data_json:
              type: "string"
              description: "JSON text in place of `data`. msgpack only."
            publish_id:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Deduplication ID. Publishing it again for the same tenant within the topic's `dedup_ms` stores nothing and returns the ID of the first message."
            unique:
              type: "object"
              properties:
                key:
                  type: "string"
                  minLength: 1
                  maxLength: 512
                  description: "Uniqueness key within the topic and the tenant."
                scope:
                  type: "string"
                  enum:
                    - "queued"
                    - "acked"
                    - "window"
                  description: "How long the key is reserved. `queued`: until the first delivery. `acked`: until the message is acknowledged, removed or dead-lettered. `window`: for the topic's `dedup_ms`. With `replace`, it is always `acked`."
                  default: "queued"
                replace:
                  type: "boolean"
                  description: "Debounce. A job with this key that was never delivered keeps its ID and its place, and takes the new data and options. Otherwise a new job takes the key. It waits while the earlier one is in flight or waits for a job set, and else removes it. It also deletes the key's letter in `<topic>/dead`. Fails with `exists` if the holder was published without `replace` and cannot be removed. Not allowed with `group` or in a job set."
                  default: false
                delay_max_ms:
                  type: "integer"
                  format: "int64"
                  minimum: 1
                  maximum: 2592000000
                  description: "With `replace`: the job is due at most this many milliseconds after its first publish that was not delivered. It must be at least the message's delay. Requires `replace`."
              additionalProperties: false
              required:
                - "key"
              description: "Allows only one message with a given key at a time. A duplicate is not stored, and the response has the ID of the existing message."
            delay_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 2592000000
              description: "Milliseconds before the message can be delivered. Not allowed with `deliver_at`. Default: 0."
            deliver_at:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9007199254740991
              description: "Earliest delivery time, in Unix milliseconds. 0 means unset. A value that looks like seconds or microseconds is rejected. Default: 0."
            priority:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 9
              description: "Messages with a higher priority are delivered first. Default: 0."
            group:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Ordering group. Its messages are delivered in order, one at a time."
            ttl_ms:
              type: "integer"
              format: "int64"
              minimum: 0
              maximum: 31536000000
              description: "The message expires this many milliseconds after it is published, which must be after it is due. 0 selects the default, which counts from the due time. Default: the topic's `ttl_ms`."
            headers:
              type: "object"
              maxProperties: 57
              propertyNames:
                type: "string"
                minLength: 1
                maxLength: 512
              additionalProperties:
                type: "string"
                minLength: 0
                maxLength: 4096
              description: "String headers that are delivered with the message. A name has up to 512 bytes and a value up to 4096."
            tenant:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "Within a priority, the tenants of a topic take turns. Each has its own unique keys and publish IDs. Messages without a tenant count as one tenant."
          additionalProperties: false
          required:
            - "topic"
          allOf:
            -
              oneOf:
                -
                  required:
                    - "data"
                -
                  required:
                    - "data_base64"
                -
                  required:
                    - "data_json"
          description: "Message to publish once, when the set is cancelled or has expired and its pending jobs are removed. It has the same fields as `on_complete`."
        origin:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 4294967295
          description: "A hash of the input from which the creator derives the jobs. A new set stores it, so that a later run can tell whether its input has changed. A migration drops it."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "The tenant that the set belongs to. It is compared only if the set has one too. The jobs and the next steps name their own tenants, which are not compared."
        use_reserve:
          type: "boolean"
          description: "For a worker that splits an accepted job. The set may use most of the reserves of `queue.publish` with this field."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.open.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Topic of the set."
        name:
          type: "string"
          description: "Name of the set."
        state:
          type: "string"
          description: "`open`, `running`, `complete`, `cancelled` or `expired`."
        total:
          type: "integer"
          format: "int64"
          description: "Number of jobs: `pending` + `done` + `dead` + `removed`."
        pending:
          type: "integer"
          format: "int64"
          description: "Jobs that are waiting, delayed or in flight."
        done:
          type: "integer"
          format: "int64"
          description: "Jobs that were acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Jobs that became dead letters and were not redriven."
        removed:
          type: "integer"
          format: "int64"
          description: "Jobs that were cancelled or purged, or that expired."
        added:
          type: "integer"
          format: "int64"
          description: "Jobs that joined with `jobset_keys`, and messages published with only `jobset_offset`, including duplicates."
        checksum:
          type: "integer"
          format: "int64"
          description: "The latest `jobset_checksum`."
        incarnation:
          type: "integer"
          format: "int64"
          description: "Differs between sets that have had the same name."
        created_at:
          type: "integer"
          format: "int64"
          description: "Creation time in Unix milliseconds."
        ended_at:
          type: "integer"
          format: "int64"
          description: "When the set ended, in Unix milliseconds. Absent until then."
        expires_at:
          type: "integer"
          format: "int64"
          description: "When an open set expires, or an ended set is deleted unless it has dead letters or unacknowledged steps."
        bytes:
          type: "integer"
          format: "int64"
          description: "Approximate memory use of the set and its results, without messages."
        keyed:
          type: "boolean"
          description: "True if the set is open and accepts `jobset_keys`."
        digest:
          type: "integer"
          format: "int64"
          description: "The `digest` that the set was sealed with, if any."
        shrunk:
          type: "boolean"
          description: "True if the results were evicted to free memory."
        idle_ms:
          type: "integer"
          format: "int64"
          description: "In a read: milliseconds since the last addition to an open set."
        on_complete:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_complete_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_success:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_success_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_abort:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_abort_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        origin:
          type: "integer"
          format: "int64"
          description: "The `origin` that the set was created with, if any."
        tenant:
          type: "string"
          description: "The `tenant` that the set was created with, if any."
        created:
          type: "boolean"
          description: "False if the set already existed."
      required:
        - "topic"
        - "name"
        - "state"
        - "total"
        - "pending"
        - "done"
        - "dead"
        - "removed"
        - "added"
        - "checksum"
        - "incarnation"
        - "created_at"
        - "bytes"
        - "created"
    jobset.seal:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        added:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 10000000
          description: "Fail with `version_mismatch` unless the set's `added` has this value."
        incarnation:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fail with `not_found` unless the set has this `incarnation`."
        digest:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "A checksum of the creator's jobs that ignores their order. The first seal stores it, so that a repeat can recognize its list after the keys are forgotten."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.seal.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Topic of the set."
        name:
          type: "string"
          description: "Name of the set."
        state:
          type: "string"
          description: "`open`, `running`, `complete`, `cancelled` or `expired`."
        total:
          type: "integer"
          format: "int64"
          description: "Number of jobs: `pending` + `done` + `dead` + `removed`."
        pending:
          type: "integer"
          format: "int64"
          description: "Jobs that are waiting, delayed or in flight."
        done:
          type: "integer"
          format: "int64"
          description: "Jobs that were acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Jobs that became dead letters and were not redriven."
        removed:
          type: "integer"
          format: "int64"
          description: "Jobs that were cancelled or purged, or that expired."
        added:
          type: "integer"
          format: "int64"
          description: "Jobs that joined with `jobset_keys`, and messages published with only `jobset_offset`, including duplicates."
        checksum:
          type: "integer"
          format: "int64"
          description: "The latest `jobset_checksum`."
        incarnation:
          type: "integer"
          format: "int64"
          description: "Differs between sets that have had the same name."
        created_at:
          type: "integer"
          format: "int64"
          description: "Creation time in Unix milliseconds."
        ended_at:
          type: "integer"
          format: "int64"
          description: "When the set ended, in Unix milliseconds. Absent until then."
        expires_at:
          type: "integer"
          format: "int64"
          description: "When an open set expires, or an ended set is deleted unless it has dead letters or unacknowledged steps."
        bytes:
          type: "integer"
          format: "int64"
          description: "Approximate memory use of the set and its results, without messages."
        keyed:
          type: "boolean"
          description: "True if the set is open and accepts `jobset_keys`."
        digest:
          type: "integer"
          format: "int64"
          description: "The `digest` that the set was sealed with, if any."
        shrunk:
          type: "boolean"
          description: "True if the results were evicted to free memory."
        idle_ms:
          type: "integer"
          format: "int64"
          description: "In a read: milliseconds since the last addition to an open set."
        on_complete:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_complete_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_success:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_success_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_abort:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_abort_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        origin:
          type: "integer"
          format: "int64"
          description: "The `origin` that the set was created with, if any."
        tenant:
          type: "string"
          description: "The `tenant` that the set was created with, if any."
      required:
        - "topic"
        - "name"
        - "state"
        - "total"
        - "pending"
        - "done"
        - "dead"
        - "removed"
        - "added"
        - "checksum"
        - "incarnation"
        - "created_at"
        - "bytes"
    jobset.cancel:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        keep_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 31536000000
          description: "Delete the set and its results this many milliseconds from now, even if it had already ended or has unacknowledged steps. Use this to free their memory."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.cancel.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Topic of the set."
        name:
          type: "string"
          description: "Name of the set."
        state:
          type: "string"
          description: "`open`, `running`, `complete`, `cancelled` or `expired`."
        total:
          type: "integer"
          format: "int64"
          description: "Number of jobs: `pending` + `done` + `dead` + `removed`."
        pending:
          type: "integer"
          format: "int64"
          description: "Jobs that are waiting, delayed or in flight."
        done:
          type: "integer"
          format: "int64"
          description: "Jobs that were acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Jobs that became dead letters and were not redriven."
        removed:
          type: "integer"
          format: "int64"
          description: "Jobs that were cancelled or purged, or that expired."
        added:
          type: "integer"
          format: "int64"
          description: "Jobs that joined with `jobset_keys`, and messages published with only `jobset_offset`, including duplicates."
        checksum:
          type: "integer"
          format: "int64"
          description: "The latest `jobset_checksum`."
        incarnation:
          type: "integer"
          format: "int64"
          description: "Differs between sets that have had the same name."
        created_at:
          type: "integer"
          format: "int64"
          description: "Creation time in Unix milliseconds."
        ended_at:
          type: "integer"
          format: "int64"
          description: "When the set ended, in Unix milliseconds. Absent until then."
        expires_at:
          type: "integer"
          format: "int64"
          description: "When an open set expires, or an ended set is deleted unless it has dead letters or unacknowledged steps."
        bytes:
          type: "integer"
          format: "int64"
          description: "Approximate memory use of the set and its results, without messages."
        keyed:
          type: "boolean"
          description: "True if the set is open and accepts `jobset_keys`."
        digest:
          type: "integer"
          format: "int64"
          description: "The `digest` that the set was sealed with, if any."
        shrunk:
          type: "boolean"
          description: "True if the results were evicted to free memory."
        idle_ms:
          type: "integer"
          format: "int64"
          description: "In a read: milliseconds since the last addition to an open set."
        on_complete:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_complete_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_success:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_success_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_abort:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_abort_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        origin:
          type: "integer"
          format: "int64"
          description: "The `origin` that the set was created with, if any."
        tenant:
          type: "string"
          description: "The `tenant` that the set was created with, if any."
      required:
        - "topic"
        - "name"
        - "state"
        - "total"
        - "pending"
        - "done"
        - "dead"
        - "removed"
        - "added"
        - "checksum"
        - "incarnation"
        - "created_at"
        - "bytes"
    jobset.info:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Milliseconds to wait while the set is `open` or `running`. After that, the response has its current state. Default: 0."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.info.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Topic of the set."
        name:
          type: "string"
          description: "Name of the set."
        state:
          type: "string"
          description: "`open`, `running`, `complete`, `cancelled` or `expired`."
        total:
          type: "integer"
          format: "int64"
          description: "Number of jobs: `pending` + `done` + `dead` + `removed`."
        pending:
          type: "integer"
          format: "int64"
          description: "Jobs that are waiting, delayed or in flight."
        done:
          type: "integer"
          format: "int64"
          description: "Jobs that were acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Jobs that became dead letters and were not redriven."
        removed:
          type: "integer"
          format: "int64"
          description: "Jobs that were cancelled or purged, or that expired."
        added:
          type: "integer"
          format: "int64"
          description: "Jobs that joined with `jobset_keys`, and messages published with only `jobset_offset`, including duplicates."
        checksum:
          type: "integer"
          format: "int64"
          description: "The latest `jobset_checksum`."
        incarnation:
          type: "integer"
          format: "int64"
          description: "Differs between sets that have had the same name."
        created_at:
          type: "integer"
          format: "int64"
          description: "Creation time in Unix milliseconds."
        ended_at:
          type: "integer"
          format: "int64"
          description: "When the set ended, in Unix milliseconds. Absent until then."
        expires_at:
          type: "integer"
          format: "int64"
          description: "When an open set expires, or an ended set is deleted unless it has dead letters or unacknowledged steps."
        bytes:
          type: "integer"
          format: "int64"
          description: "Approximate memory use of the set and its results, without messages."
        keyed:
          type: "boolean"
          description: "True if the set is open and accepts `jobset_keys`."
        digest:
          type: "integer"
          format: "int64"
          description: "The `digest` that the set was sealed with, if any."
        shrunk:
          type: "boolean"
          description: "True if the results were evicted to free memory."
        idle_ms:
          type: "integer"
          format: "int64"
          description: "In a read: milliseconds since the last addition to an open set."
        on_complete:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_complete_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_success:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_success_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        on_abort:
          type: "string"
          description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
        on_abort_topic:
          type: "string"
          description: "In `jobset.info`: the destination of a waiting step."
        origin:
          type: "integer"
          format: "int64"
          description: "The `origin` that the set was created with, if any."
        tenant:
          type: "string"
          description: "The `tenant` that the set was created with, if any."
      required:
        - "topic"
        - "name"
        - "state"
        - "total"
        - "pending"
        - "done"
        - "dead"
        - "removed"
        - "added"
        - "checksum"
        - "incarnation"
        - "created_at"
        - "bytes"
    jobset.results:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        state:
          type: "string"
          enum:
            - "done"
            - "dead"
            - "removed"
            - "pending"
          description: "Return only jobs in this state. `pending` lists those that have not ended."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of jobs to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.results.reply:
      type: "object"
      properties:
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Message ID. Pass it to `queue.redrive` to retry a dead job."
              index:
                type: "integer"
                format: "int64"
                description: "The set's `added` when the job joined, or -1 without `jobset_offset` and `jobset_keys`."
              state:
                type: "string"
                description: "`done`, `dead`, `removed` or `pending`."
              result:
                description: "The `value` from `queue.ack`, if any."
              result_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `result`. JSON only."
              encoding:
                type: "string"
                description: "`msgpack` if `result_base64` holds a msgpack value that has no JSON form. JSON only."
              reason:
                type: "string"
                description: "Why the last delivery of a dead job failed, if known."
            required:
              - "id"
              - "index"
              - "state"
          description: "The jobs."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "results"
    jobset.list:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the sets of this topic."
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only sets whose topic starts with this text. With `topic`, it applies to the name of the set instead."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of sets to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 1025
          description: "Cursor: the `after` value of the previous response."
        state:
          type: "string"
          enum:
            - "open"
            - "running"
            - "complete"
            - "cancelled"
            - "expired"
            - "failed"
          description: "Return only sets in this state. `failed` means `complete` with dead jobs."
        search:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only sets whose name or topic contains this text, or whose tenant equals it."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
    jobset.list.reply:
      type: "object"
      properties:
        jobsets:
          type: "array"
          items:
            type: "object"
            properties:
              topic:
                type: "string"
                description: "Topic of the set."
              name:
                type: "string"
                description: "Name of the set."
              state:
                type: "string"
                description: "`open`, `running`, `complete`, `cancelled` or `expired`."
              total:
                type: "integer"
                format: "int64"
                description: "Number of jobs: `pending` + `done` + `dead` + `removed`."
              pending:
                type: "integer"
                format: "int64"
                description: "Jobs that are waiting, delayed or in flight."
              done:
                type: "integer"
                format: "int64"
                description: "Jobs that were acknowledged."
              dead:
                type: "integer"
                format: "int64"
                description: "Jobs that became dead letters and were not redriven."
              removed:
                type: "integer"
                format: "int64"
                description: "Jobs that were cancelled or purged, or that expired."
              added:
                type: "integer"
                format: "int64"
                description: "Jobs that joined with `jobset_keys`, and messages published with only `jobset_offset`, including duplicates."
              checksum:
                type: "integer"
                format: "int64"
                description: "The latest `jobset_checksum`."
              incarnation:
                type: "integer"
                format: "int64"
                description: "Differs between sets that have had the same name."
              created_at:
                type: "integer"
                format: "int64"
                description: "Creation time in Unix milliseconds."
              ended_at:
                type: "integer"
                format: "int64"
                description: "When the set ended, in Unix milliseconds. Absent until then."
              expires_at:
                type: "integer"
                format: "int64"
                description: "When an open set expires, or an ended set is deleted unless it has dead letters or unacknowledged steps."
              bytes:
                type: "integer"
                format: "int64"
                description: "Approximate memory use of the set and its results, without messages."
              keyed:
                type: "boolean"
                description: "True if the set is open and accepts `jobset_keys`."
              digest:
                type: "integer"
                format: "int64"
                description: "The `digest` that the set was sealed with, if any."
              shrunk:
                type: "boolean"
                description: "True if the results were evicted to free memory."
              idle_ms:
                type: "integer"
                format: "int64"
                description: "In a read: milliseconds since the last addition to an open set."
              on_complete:
                type: "string"
                description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
              on_complete_topic:
                type: "string"
                description: "In `jobset.info`: the destination of a waiting step."
              on_success:
                type: "string"
                description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
              on_success_topic:
                type: "string"
                description: "In `jobset.info`: the destination of a waiting step."
              on_abort:
                type: "string"
                description: "In `jobset.info`: `waiting`, `published`, `finished` (acknowledged or removed) or `skipped`. Absent without this step."
              on_abort_topic:
                type: "string"
                description: "In `jobset.info`: the destination of a waiting step."
              origin:
                type: "integer"
                format: "int64"
                description: "The `origin` that the set was created with, if any."
              tenant:
                type: "string"
                description: "The `tenant` that the set was created with, if any."
            required:
              - "topic"
              - "name"
              - "state"
              - "total"
              - "pending"
              - "done"
              - "dead"
              - "removed"
              - "added"
              - "checksum"
              - "incarnation"
              - "created_at"
              - "bytes"
          description: "The sets."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "jobsets"
    jobset.retain:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 31536000000
          description: "Milliseconds from now for which the set is not evicted. A short time ends an earlier protection, unless another owner has asked for it too. With 100, a job also stops keeping the set's name."
          default: 3600000
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Who needs the set, such as a job's ID. Requests without it count as one owner. Any owner can end a protection that only `*` has asked for, and such a protection does not extend `keep_ms`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.retain.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    queue.finished:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of jobs to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.finished.reply:
      type: "object"
      properties:
        jobs:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Message ID, for `queue.job`."
              state:
                type: "string"
                description: "`done` (acknowledged), `removed`, or `dead` if its letter in a `dead_topic` was handled."
              attempts:
                type: "integer"
                format: "int64"
                description: "Number of deliveries."
              published_at:
                type: "integer"
                format: "int64"
                description: "Publish time in Unix milliseconds. 0 if the message was deleted before any recorded delivery."
              consumer:
                type: "string"
                description: "Name or client ID of the last consumer, if recorded."
              taken_at:
                type: "integer"
                format: "int64"
                description: "Time of the last delivery in Unix milliseconds, if recorded."
              ended_at:
                type: "integer"
                format: "int64"
                description: "Time when the job ended, in Unix milliseconds."
              result:
                description: "The `value` from `queue.ack`, if it has at most 1 KiB. `queue.job` returns larger ones."
              result_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `result`. JSON only."
              encoding:
                type: "string"
                description: "`msgpack` if `result_base64` holds a msgpack value that has no JSON form. JSON only."
              tenant:
                type: "string"
                description: "The job's tenant, if it has one."
            required:
              - "id"
              - "state"
              - "attempts"
              - "published_at"
              - "ended_at"
          description: "The jobs."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "jobs"
    jobset.hashes:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the set."
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the set."
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "The `after` of the previous page."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "name"
    jobset.hashes.reply:
      type: "object"
      properties:
        hashes:
          type: "array"
          items:
            type: "string"
          description: "The hashes of up to 4,096 jobs."
        after:
          type: "string"
          description: "Cursor for the next page. Absent on the last page."
      required:
        - "hashes"
    queue.plan:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the tenant. It need not have messages."
        in_flight_max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Maximum number of its messages in flight. Default: the topic's `tenant_in_flight_max`."
        rate_max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Maximum deliveries per `rate_period_ms`. Default: the topic's `tenant_rate_max`."
        rate_period_ms:
          type: "integer"
          format: "int64"
          minimum: 1000
          maximum: 86400000
          description: "Period of `rate_max` in milliseconds. Requires `rate_max`. Default: 1000."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
        - "tenant"
    queue.plan.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    queue.controls:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the entry of this tenant. Not allowed with `after`."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Return only the entry of this ordering group. Not allowed with `tenant`."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of entries to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 519
          description: "Cursor: the `after` value of the previous response. Not allowed with `group`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.controls.reply:
      type: "object"
      properties:
        controls:
          type: "array"
          items:
            type: "object"
            properties:
              tenant:
                type: "string"
                description: "Name of the tenant. Absent for a group."
              group:
                type: "string"
                description: "Name of the ordering group. Absent for a tenant."
              in_flight_max:
                type: "integer"
                format: "int64"
                description: "The plan's limit on messages in flight, if it has one."
              rate_max:
                type: "integer"
                format: "int64"
                description: "The plan's deliveries per period, if it has a rate."
              rate_period_ms:
                type: "integer"
                format: "int64"
                description: "Period of `rate_max` in milliseconds. Present with it."
              paused:
                type: "boolean"
                description: "Whether it is paused."
              resume_at:
                type: "integer"
                format: "int64"
                description: "When the pause ends, in Unix milliseconds. Absent if it has no end."
            required:
              - "paused"
          description: "The entries."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "controls"
    queue.groups:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of groups to return."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Cursor: the `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.groups.reply:
      type: "object"
      properties:
        groups:
          type: "array"
          items:
            type: "object"
            properties:
              group:
                type: "string"
                description: "Name of the group."
              id:
                type: "string"
                description: "Message ID of its first message."
              state:
                type: "string"
                description: "`in_flight`, `paused` (the group, or the tenant of that message) or `delayed`. The first that applies is shown."
              reason:
                type: "string"
                description: "Reason for the last failure of that message, if one was given."
              tenant:
                type: "string"
                description: "Tenant of that message, if it has one."
              messages:
                type: "integer"
                format: "int64"
                description: "Number of messages in the group, counted up to 1,000."
            required:
              - "group"
              - "id"
              - "state"
              - "messages"
          description: "The groups."
        after:
          type: "string"
          description: "Cursor for the next page: pass it as `after`. Absent on the last page."
      required:
        - "groups"
    queue.remove:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        tenant:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delete the messages of this tenant."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delete the messages of this ordering group. Not allowed with `tenant`."
        state:
          type: "string"
          enum:
            - "ready"
            - "delayed"
            - "in_flight"
          description: "Delete only messages in this state."
        dead:
          type: "boolean"
          description: "Delete from the topic's dead-letter queue instead. If the topic has a `dead_topic` and the first request finds no letter, it fails with `invalid`. Not allowed with `finished`."
          default: false
        finished:
          type: "boolean"
          description: "Delete the records and results of the tenant's finished jobs instead. Its messages stay. Requires `tenant`. Not allowed with `state`."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Maximum number of messages that this request deletes."
          default: 1000
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "The `after` value of the previous response."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "topic"
      description: "Pass exactly one of `tenant` and `group`."
      allOf:
        -
          oneOf:
            -
              required:
                - "tenant"
            -
              required:
                - "group"
    queue.remove.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
        count:
          type: "integer"
          format: "int64"
          description: "Number of messages or records that this request deleted."
        after:
          type: "string"
          description: "Pass it as `after` to continue. Absent at the end."
      required:
        - "ok"
        - "count"
    queue.wait_for:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Delivery ID."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Fail with `invalid` unless the job belongs to this topic."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Topic of the job set."
        jobset:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the job set."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 2592000000
          description: "Milliseconds after which the job is ready even if the set has not ended. This ends the wait if the node that took the request fails. Default: a quarter of the set's age, from 20 s to 5 minutes."
        other_topics:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "The topic of each set in `other_jobsets`."
        other_jobsets:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "The names of other sets that the job needs when it runs again."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client ID. Together with `seq` it forms the request ID: a retry with the same request ID returns the first response and has no further effect. Requires `seq`."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Sequence number of the request. The client counts from 1. Requires `client`."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest `seq` for which the client has not received a response. The cluster discards the idempotency records below it."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The node gives up this many milliseconds after it receives the request. 0 selects the default. Default: `wait_ms` + 10000."
        position:
          type: "string"
          description: "Read position (a session consistency token) from an earlier response. A read never returns data older than this position."
        forward:
          type: "boolean"
          description: "Whether a follower forwards the request to the leader. If false, it returns `not_leader` with the leader's address."
          default: true
      additionalProperties: false
      required:
        - "id"
        - "to"
        - "jobset"
    queue.wait_for.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Always true."
      required:
        - "ok"
    FoundTopic:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic."
        ready:
          type: "integer"
          format: "int64"
          description: "Number of messages waiting for a consumer."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Number of messages delivered but not yet acknowledged."
        delayed:
          type: "integer"
          format: "int64"
          description: "Number of messages that are scheduled or waiting for a retry."
        dead:
          type: "integer"
          format: "int64"
          description: "Number of messages in the dead-letter queue."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size in bytes, including overhead."
        memory_bytes:
          type: "integer"
          format: "int64"
          description: "Memory that its messages, dead letters and outboxes use on each node. Embedded engine only."
        disk_bytes:
          type: "integer"
          format: "int64"
          description: "Estimated size of those that are on disk. Embedded engine only."
        disk_messages:
          type: "integer"
          format: "int64"
          description: "Number of those that are on disk. Embedded engine only."
        published:
          type: "integer"
          format: "int64"
          description: "Total number of messages published."
        acked:
          type: "integer"
          format: "int64"
          description: "Total number of messages acknowledged."
        failed:
          type: "integer"
          format: "int64"
          description: "Total number of deliveries that were nacked or timed out."
        outbox:
          type: "integer"
          format: "int64"
          description: "Number of messages on their way to other topics, if any."
        outbox_bytes:
          type: "integer"
          format: "int64"
          description: "Size of those messages in bytes."
        paused:
          type: "boolean"
          description: "Whether delivery is paused."
        below:
          type: "string"
          description: "Pass it as `below` to get the topics ranked after this one."
      required:
        - "topic"
        - "ready"
        - "in_flight"
        - "delayed"
        - "dead"
        - "bytes"
        - "published"
        - "acked"
        - "failed"
        - "paused"
        - "below"
    queue.find.reply:
      type: "object"
      properties:
        topics:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundTopic"
          description: "The top matches in this part of the scan, in `sort` order."
        matched:
          type: "integer"
          format: "int64"
          description: "Number of topics that matched in this part of the scan."
        after:
          type: "string"
          description: "Pass it as `after` to continue. Absent when the scan is done."
      required:
        - "topics"
        - "matched"
    FoundCache:
      type: "object"
      properties:
        cache:
          type: "string"
          description: "Name of the cache."
        entries:
          type: "integer"
          format: "int64"
          description: "Number of entries."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size in bytes, including overhead."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Size limit in bytes. 0 means no limit."
        hits:
          type: "integer"
          format: "int64"
          description: "Number of reads that found an entry."
        misses:
          type: "integer"
          format: "int64"
          description: "Number of reads that found no entry."
        evicted:
          type: "integer"
          format: "int64"
          description: "Number of entries evicted to free memory."
        expired:
          type: "integer"
          format: "int64"
          description: "Number of entries removed because their TTL expired."
        fullest_bytes:
          type: "integer"
          format: "int64"
          description: "For a cache that cannot evict: its size in the data group where it is closest to its limit. With the Redis engine: the used memory of the fullest master."
        fullest_bytes_max:
          type: "integer"
          format: "int64"
          description: "The value of `fullest_bytes` above which writes are rejected."
      required:
        - "cache"
        - "entries"
        - "bytes"
        - "bytes_max"
        - "hits"
        - "misses"
        - "evicted"
        - "expired"
    cache.list.reply:
      type: "object"
      properties:
        caches:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundCache"
          description: "The caches, sorted by name."
        after:
          type: "string"
          description: "Pass it as `after` to continue. Absent when the scan is done."
      required:
        - "caches"
    FoundKey:
      type: "object"
      properties:
        key:
          type: "string"
          description: "Key of the entry."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry."
        size:
          type: "integer"
          format: "int64"
          description: "Size of the value in bytes."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds until the entry expires, if it has a TTL."
      required:
        - "key"
        - "version"
        - "size"
    cache.find.reply:
      type: "object"
      properties:
        keys:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundKey"
          description: "The matches in this part of the scan, unordered."
        after:
          type: "string"
          description: "Pass it as `after` to continue. Absent when the scan is done."
      required:
        - "keys"
    QueueSample:
      type: "object"
      properties:
        at:
          type: "integer"
          format: "int64"
          description: "Time of the sample in Unix milliseconds, by the node's clock."
        ready:
          type: "integer"
          format: "int64"
          description: "Number of messages waiting for a consumer."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Number of messages delivered but not yet acknowledged."
        delayed:
          type: "integer"
          format: "int64"
          description: "Number of messages that are scheduled or waiting for a retry."
        dead:
          type: "integer"
          format: "int64"
          description: "Number of messages in the dead-letter queue."
        outbox:
          type: "integer"
          format: "int64"
          description: "Number of messages on their way to other topics."
        published:
          type: "integer"
          format: "int64"
          description: "Total number of messages published."
        acked:
          type: "integer"
          format: "int64"
          description: "Total number of messages acknowledged."
        failed:
          type: "integer"
          format: "int64"
          description: "Total number of deliveries that were nacked or timed out."
      required:
        - "at"
        - "ready"
        - "in_flight"
        - "delayed"
        - "dead"
        - "outbox"
        - "published"
        - "acked"
        - "failed"
    queue.history.reply:
      type: "object"
      properties:
        now:
          type: "integer"
          format: "int64"
          description: "The node's clock in Unix milliseconds."
        step_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds between samples."
        samples:
          type: "array"
          items:
            "$ref": "#/components/schemas/QueueSample"
          description: "The samples of the last hour, the oldest first."
      required:
        - "now"
        - "step_ms"
        - "samples"
    CacheSample:
      type: "object"
      properties:
        at:
          type: "integer"
          format: "int64"
          description: "Time of the sample in Unix milliseconds, by the node's clock."
        entries:
          type: "integer"
          format: "int64"
          description: "Number of entries."
        bytes:
          type: "integer"
          format: "int64"
          description: "Size in bytes, including overhead."
        hits:
          type: "integer"
          format: "int64"
          description: "Number of reads that found an entry."
        misses:
          type: "integer"
          format: "int64"
          description: "Number of reads that found no entry."
      required:
        - "at"
        - "entries"
        - "bytes"
        - "hits"
        - "misses"
    cache.history.reply:
      type: "object"
      properties:
        now:
          type: "integer"
          format: "int64"
          description: "The node's clock in Unix milliseconds."
        step_ms:
          type: "integer"
          format: "int64"
          description: "Milliseconds between samples."
        samples:
          type: "array"
          items:
            "$ref": "#/components/schemas/CacheSample"
          description: "The samples of the last hour, the oldest first."
      required:
        - "now"
        - "step_ms"
        - "samples"
    ClusterNode:
      type: "object"
      properties:
        name:
          type: "string"
          description: "Name of the node."
        number:
          type: "integer"
          format: "int64"
          description: "Raft ID of the node."
        http:
          type: "string"
          description: "HTTP address; empty if it is not known yet."
        rpc:
          type: "string"
          description: "RPC address; empty if it is not known yet."
        peer:
          type: "string"
          description: "Address for connections between nodes."
        role:
          type: "string"
          description: "Membership state, such as `voter`, `learner` or `joining`."
        up:
          type: "boolean"
          description: "Whether messages pass in both directions between it and the responding node."
        damaged:
          type: "boolean"
          description: "Whether it has found corrupt data."
        memory:
          type: "string"
          description: "Memory pressure: `calm`, `high` or `full`."
        disk:
          type: "string"
          description: "Disk pressure: `calm`, `high` or `full`."
        memory_used:
          type: "integer"
          format: "int64"
          description: "Memory in use, in bytes."
        memory_bound:
          type: "integer"
          format: "int64"
          description: "Memory limit in bytes."
        disk_free:
          type: "integer"
          format: "int64"
          description: "Free disk space in bytes."
        disk_size:
          type: "integer"
          format: "int64"
          description: "Disk size in bytes."
        disk_bound:
          type: "integer"
          format: "int64"
          description: "Free bytes below which writes that add data are rejected."
        behind:
          type: "integer"
          format: "int64"
          description: "Replication lag in log entries."
        knows_version:
          type: "integer"
          format: "int64"
          description: "Highest state machine version that it supports."
        clock_ms:
          type: "integer"
          format: "int64"
          description: "Clock offset from the responding node, in milliseconds."
        health:
          type: "string"
          description: "`ok`, `empty`, `down`, `one_way`, `corrupt`, `outdated`, `stopping`, `disk_hung`, `paused`, `disk_low`, `disk_slow`, `throttled`, `behind`, `partitioned` or `link_slow`."
        impaired:
          type: "boolean"
          description: "True while the node is set aside and not ready. `health` has the reason."
        inodes_low:
          type: "boolean"
          description: "True if its disk has few free inodes. `disk_free` then counts 1 MiB for each."
        problem:
          type: "string"
          description: "Its health as text for people. Absent if that is `ok`."
        tls_unusable:
          type: "boolean"
          description: "Present if its TLS files are unusable."
        can_stop:
          type: "boolean"
          description: "Whether every group keeps a majority if it stops now, and its TLS files let it rejoin."
        stop_risk:
          type: "string"
          description: "Why it cannot be stopped safely, and the remedy."
      required:
        - "name"
        - "number"
        - "http"
        - "rpc"
        - "peer"
        - "role"
        - "up"
        - "damaged"
        - "memory"
        - "disk"
        - "clock_ms"
    ClusterGroup:
      type: "object"
      properties:
        id:
          type: "integer"
          format: "int64"
          description: "Number of the Raft group."
        leader:
          type: "string"
          description: "Name of the leader; empty if there is none."
        term:
          type: "integer"
          format: "int64"
          description: "Raft term."
        machine_version:
          type: "integer"
          format: "int64"
          description: "State machine version in effect."
      required:
        - "id"
        - "leader"
        - "term"
    cluster.info.reply:
      type: "object"
      properties:
        cluster:
          type: "string"
          description: "ID of the cluster; empty before bootstrap. A restored cluster keeps the first 16 digits."
        history:
          type: "string"
          description: "ID of the cluster's data; empty before bootstrap."
        restored_at:
          type: "integer"
          format: "int64"
          description: "When the cluster was restored from a backup, in seconds since 1970."
        quorum:
          type: "boolean"
          description: "Whether the responding node reaches a leader for every group, and Redis if it is the engine."
        map_version:
          type: "integer"
          format: "int64"
          description: "Version of the slot map."
        engine:
          type: "string"
          description: "Storage engine: embedded or redis."
        durability:
          type: "string"
          description: "Where a write is stored when it is acknowledged."
        version:
          type: "string"
          description: "Software version of the responding node."
        members_version:
          type: "integer"
          format: "int64"
          description: "Version of the member table."
        reconciled:
          type: "boolean"
          description: "Whether all membership changes are complete."
        placement:
          type: "string"
          description: "Placement of the group leaders: together or spread."
        placement_reason:
          type: "string"
          description: "Reason for the placement, as text for people."
        nodes:
          type: "array"
          items:
            "$ref": "#/components/schemas/ClusterNode"
          description: "The members."
        groups:
          type: "array"
          items:
            "$ref": "#/components/schemas/ClusterGroup"
          description: "The Raft groups."
        slots:
          type: "array"
          items:
            type: "array"
            items:
              type: "integer"
          description: "The slot map, as [first slot, last slot, group]."
      required:
        - "cluster"
        - "history"
        - "map_version"
        - "engine"
        - "durability"
        - "version"
        - "members_version"
        - "reconciled"
        - "nodes"
        - "groups"
        - "slots"
    RaftGroup:
      type: "object"
      properties:
        id:
          type: "integer"
          format: "int64"
          description: "Number of the Raft group."
        role:
          type: "string"
          description: "Raft role of this node."
        term:
          type: "integer"
          format: "int64"
          description: "Raft term."
        leader:
          type: "string"
          description: "Name of the leader; empty if there is none."
        commit:
          type: "integer"
          format: "int64"
          description: "Commit index."
        applied:
          type: "integer"
          format: "int64"
          description: "Index of the last applied entry."
        first_index:
          type: "integer"
          format: "int64"
          description: "First index in the log."
        last_index:
          type: "integer"
          format: "int64"
          description: "Last index in the log."
        voters:
          type: "integer"
          format: "int64"
          description: "Number of voters."
        learners:
          type: "integer"
          format: "int64"
          description: "Number of learners."
        bytes:
          type: "integer"
          format: "int64"
          description: "Logical size of the state."
        objects:
          type: "integer"
          format: "int64"
          description: "Number of objects in the state."
        machine_version:
          type: "integer"
          format: "int64"
          description: "State machine version in effect."
      required:
        - "id"
        - "role"
        - "term"
        - "leader"
        - "commit"
        - "applied"
        - "first_index"
        - "last_index"
        - "voters"
        - "learners"
        - "bytes"
        - "objects"
        - "machine_version"
    RaftState:
      type: "object"
      properties:
        node:
          type: "string"
          description: "Name of the responding node."
        number:
          type: "integer"
          format: "int64"
          description: "Its Raft ID."
        state:
          type: "string"
          description: "Its lifecycle state."
        role:
          type: "string"
          description: "Its Raft role in group 0."
        term:
          type: "integer"
          format: "int64"
          description: "Raft term of group 0."
        leader:
          type: "string"
          description: "Leader of group 0."
        commit:
          type: "integer"
          format: "int64"
          description: "Commit index of group 0."
        applied:
          type: "integer"
          format: "int64"
          description: "Index of the last applied entry of group 0."
        groups:
          type: "array"
          items:
            "$ref": "#/components/schemas/RaftGroup"
          description: "All groups, as this node sees them."
      required:
        - "node"
        - "number"
        - "state"
        - "groups"
    HealthMemory:
      type: "object"
      properties:
        level:
          type: "string"
          description: "Memory pressure: `calm`, `high` or `full`."
        used:
          type: "integer"
          format: "int64"
          description: "Memory in use, in bytes."
        bound:
          type: "integer"
          format: "int64"
          description: "Memory limit in bytes."
        fragmented:
          type: "integer"
          format: "int64"
          description: "Free bytes on heap pages that are partly in use."
      required:
        - "level"
        - "used"
        - "bound"
    HealthDisk:
      type: "object"
      properties:
        level:
          type: "string"
          description: "Disk pressure: `calm`, `high` or `full`."
        free:
          type: "integer"
          format: "int64"
          description: "Free disk space in bytes."
        size:
          type: "integer"
          format: "int64"
          description: "Disk size in bytes."
        bound:
          type: "integer"
          format: "int64"
          description: "Free bytes below which writes that add data are rejected."
      required:
        - "level"
        - "bound"
    HealthBacklog:
      type: "object"
      properties:
        memory_bytes:
          type: "integer"
          format: "int64"
          description: "Memory that messages use, including the index of those on disk."
        disk_bytes:
          type: "integer"
          format: "int64"
          description: "Size of the segment files."
        disk_messages:
          type: "integer"
          format: "int64"
          description: "Number of messages in the segment files."
        disk_required:
          type: "integer"
          format: "int64"
          description: "Free bytes below which publishes are rejected."
        segments:
          type: "integer"
          format: "int64"
          description: "Number of segment files."
        segments_corrupt:
          type: "integer"
          format: "int64"
          description: "Segments that are corrupt or missing, and not yet repaired from a peer."
        segments_awaited:
          type: "integer"
          format: "int64"
          description: "Segments that the node has yet to fetch while it catches up."
        groups_blocked:
          type: "integer"
          format: "int64"
          description: "Raft groups that wait for the repair of a segment."
        write_failed:
          type: "boolean"
          description: "Whether the last write of a segment failed."
        problem:
          type: "string"
          description: "Why that write failed, or else the error of a corrupt segment."
        lost_segment:
          type: "string"
          description: "Describes a segment that no reachable peer can repair."
        can_spill:
          type: "boolean"
          description: "Whether messages can move to disk. False only while the node starts."
      required:
        - "memory_bytes"
        - "disk_bytes"
        - "disk_messages"
        - "disk_required"
        - "segments"
        - "segments_corrupt"
        - "segments_awaited"
        - "groups_blocked"
        - "write_failed"
        - "can_spill"
    PeerError:
      type: "object"
      properties:
        node:
          type: "string"
          description: "Name of the peer."
        error:
          type: "string"
          description: "Why the last connection attempt failed."
      required:
        - "node"
        - "error"
    TlsExpiry:
      type: "object"
      properties:
        file:
          type: "string"
          description: "The certificate, CA or CRL file."
        not_before:
          type: "integer"
          format: "int64"
          description: "Start of its validity, in seconds since 1970."
        not_after:
          type: "integer"
          format: "int64"
          description: "End of its validity, in seconds since 1970."
      required:
        - "file"
        - "not_before"
        - "not_after"
    MissingShard:
      type: "object"
      properties:
        address:
          type: "string"
          description: "Address of its master. Empty if the slots have no master."
        slots:
          type: "string"
          description: "Its first ranges of hash slots, such as 0-5460."
        reason:
          type: "string"
          description: "Why it does not serve."
        locks:
          type: "boolean"
          description: "Whether it stores the locks and sessions."
      required:
        - "address"
        - "slots"
        - "reason"
        - "locks"
    Health:
      type: "object"
      properties:
        status:
          type: "string"
          description: "ok or unavailable. An unauthenticated client gets only this."
        node:
          type: "string"
          description: "Name of the responding node."
        state:
          type: "string"
          description: "Its lifecycle state."
        quorum:
          type: "boolean"
          description: "Whether every group has a quorum."
        memory:
          "$ref": "#/components/schemas/HealthMemory"
          description: "Its memory."
        disk:
          "$ref": "#/components/schemas/HealthDisk"
          description: "Its disk."
        backlog:
          "$ref": "#/components/schemas/HealthBacklog"
          description: "With the embedded engine: its queue backlog."
        peer_errors:
          type: "array"
          items:
            "$ref": "#/components/schemas/PeerError"
          description: "The peers that it cannot connect to."
        tls_expiry:
          "$ref": "#/components/schemas/TlsExpiry"
          description: "With TLS: the file that expires first."
        tls_problem:
          type: "string"
          description: "With TLS: why the files on disk are unusable."
        refused_connections:
          type: "integer"
          format: "int64"
          description: "Connections that were rejected at a limit in the last minute, if that keeps happening."
        refused_logins:
          type: "integer"
          format: "int64"
          description: "Likewise, the logins with an invalid token."
        refused_publishes:
          type: "integer"
          format: "int64"
          description: "Likewise, the publishes that got `busy`."
        started_from_copy:
          type: "boolean"
          description: "The node is a cluster of one, and this process started from a copy of its files."
        dialed_by_other_cluster:
          type: "string"
          description: "Names a node of another cluster that takes this node for one of its members. This node keeps serving."
        public_metrics:
          type: "boolean"
          description: "Present if the cluster has tokens, but /metrics needs none."
        clock_at:
          type: "integer"
          format: "int64"
          description: "Its wall clock, in milliseconds since 1970."
        calendar_ms:
          type: "integer"
          format: "int64"
          description: "How far the calendar time of the groups that it leads is ahead of that clock."
        last_backup_at:
          type: "integer"
          format: "int64"
          description: "With the embedded engine: when the cluster's last backup was complete, or 0."
        missing_shards:
          type: "array"
          items:
            "$ref": "#/components/schemas/MissingShard"
          description: "With the Redis engine: the shards of a Redis Cluster that do not serve this node."
        redis_full:
          type: "boolean"
          description: "Present if Redis is above 90% of its maxmemory."
        redis_policy_unknown:
          type: "boolean"
          description: "Present if a Redis master does not report its maxmemory-policy."
        redis_maxmemory_unknown:
          type: "boolean"
          description: "Present if a Redis master does not report its maxmemory, and no setting supplies it."
        redis_scripts_lack_info:
          type: "boolean"
          description: "Present if a Redis master allows the INFO command, but not in scripts."
        reason:
          type: "string"
          description: "Why the node is unavailable."
      required:
        - "status"
    Liveness:
      type: "object"
      properties:
        status:
          type: "string"
          description: "Always ok."
        node:
          type: "string"
          description: "Name of the responding node."
      required:
        - "status"
        - "node"
    Credentials:
      type: "object"
      properties:
        token:
          type: "string"
          description: "The token, as NAME.SECRET."
      required:
        - "token"
    Finding:
      type: "object"
      properties:
        check:
          type: "string"
          description: "Name of the check."
        level:
          type: "string"
          description: "`wrong` for an error, or `note` for a warning."
        what:
          type: "string"
          description: "Description of the problem."
        advice:
          type: "string"
          description: "What to do about it."
        command:
          type: "string"
          description: "A shell command to which the advice refers."
        node:
          type: "string"
          description: "The affected node."
        topic:
          type: "string"
          description: "The affected topic."
        cache:
          type: "string"
          description: "The affected cache."
        lock:
          type: "string"
          description: "The affected lock."
        schedule:
          type: "string"
          description: "The affected schedule."
        prefix:
          type: "string"
          description: "Prefix of the affected quota."
        token:
          type: "string"
          description: "Name of the affected token."
        reason:
          type: "string"
          description: "Of the check `refusals`: why the node rejects clients."
      required:
        - "check"
        - "level"
        - "what"
        - "advice"
    Unchecked:
      type: "object"
      properties:
        check:
          type: "string"
          description: "Name of the check."
        reason:
          type: "string"
          description: "`forbidden`, `unavailable`, `limit` or `unsupported`."
        what:
          type: "string"
          description: "What was not checked, and why."
      required:
        - "check"
        - "reason"
        - "what"
    Diagnosis:
      type: "object"
      properties:
        node:
          type: "string"
          description: "Name of the responding node."
        findings:
          type: "array"
          items:
            "$ref": "#/components/schemas/Finding"
          description: "The problems."
        unchecked:
          type: "array"
          items:
            "$ref": "#/components/schemas/Unchecked"
          description: "The checks that did not run completely."
        dead_letters:
          type: "integer"
          format: "int64"
          description: "Number of dead letters, if all topics were read."
      required:
        - "node"
        - "findings"
        - "unchecked"
    Login:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Whether the client may use the cluster."
        token:
          type: "string"
          description: "Name of its token."
        role:
          type: "string"
          description: "Role of its token."
      required:
        - "ok"
        - "token"
        - "role"
  parameters:
    Idempotency-Key:
      name: "Idempotency-Key"
      in: "header"
      description: "Request ID: `<client>/<seq>` or any text. A retry with the same key gets the first response and has no effect."
      schema:
        type: "string"
        minLength: 1
        maxLength: 512
    Rukun-Deadline-Ms:
      name: "Rukun-Deadline-Ms"
      in: "header"
      description: "The node gives up this many milliseconds after it received the request."
      schema:
        type: "integer"
        format: "int64"
        minimum: 1
        maximum: 600000
    Rukun-Position:
      name: "Rukun-Position"
      in: "header"
      description: "Read position from an earlier response. A read returns nothing older."
      schema:
        type: "string"
        minLength: 0
        maxLength: 8192
    Rukun-Forward:
      name: "Rukun-Forward"
      in: "header"
      description: "With off or false, a follower returns 421 and the leader's address instead of forwarding the request."
      schema:
        type: "string"
        enum:
          - "on"
          - "off"
          - "true"
          - "false"
    traceparent:
      name: "traceparent"
      in: "header"
      description: "W3C Trace Context. Becomes a message header. Ignored if invalid."
      schema:
        type: "string"
    tracestate:
      name: "tracestate"
      in: "header"
      description: "W3C Trace Context. Becomes a message header. Ignored if it or traceparent is invalid."
      schema:
        type: "string"
  responses:
    Problem:
      description: "An error. `outcome` says whether the request may have taken effect."
      headers:
        Retry-After:
          description: "Seconds to wait before a retry."
          schema:
            type: "integer"
        WWW-Authenticate:
          description: "`Bearer`, with status 401."
          schema:
            type: "string"
        Rukun-Position:
          description: "Read position of this response."
          schema:
            type: "string"
      content:
        "application/problem+json":
          schema:
            "$ref": "#/components/schemas/Problem"
        "application/problem+msgpack":
          schema:
            "$ref": "#/components/schemas/Problem"
  securitySchemes:
    token:
      type: "http"
      scheme: "bearer"
      description: "A token, NAME.SECRET, from token.create or --admin-token-file."
    certificate:
      type: "mutualTLS"
      description: "A client certificate whose common name is the name of a token."
