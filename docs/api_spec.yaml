# Generated from the table of operations by rk_api_docs.
openapi: "3.1.0"
info:
  title: "Rukun"
  version: "1"
  description: "Distributed locks, queues and caches. Any node serves any request. Every path is also served under /v1. Credentials are required once the cluster has a token. String length limits count bytes of UTF-8, and names must not contain NUL. A request body is limited by the node's --max-body-bytes, 8 MiB by default. Later versions may add members to responses."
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
      summary: "Opens a session: a lease that the client keeps alive."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.open.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/keepalive:
    post:
      operationId: "session.keepalive"
      summary: "Starts the session's time anew, confirmed by a majority."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.keepalive.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/close:
    post:
      operationId: "session.close"
      summary: "Ends a session and releases its locks."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.close.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /session/list:
    post:
      operationId: "session.list"
      summary: "Lists sessions by their ids."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/session.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/acquire:
    post:
      operationId: "lock.acquire"
      summary: "Takes one lock, or several all or nothing; waits up to wait_ms. With fence only for who holds it under that one: so shared becomes exclusive."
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
              "$ref": "#/components/schemas/lock.acquire.request"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.acquire.request"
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.acquire.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/renew:
    post:
      operationId: "lock.renew"
      summary: "Starts the lease of a held lock anew."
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
              "$ref": "#/components/schemas/lock.renew.request"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/lock.renew.request"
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.renew.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/release:
    post:
      operationId: "lock.release"
      summary: "Gives a lock back; never touches a successor. With `to` the waiter with that owner gets it, whoever came before; if nobody has that name, it is kept."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.release.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/cancel:
    post:
      operationId: "lock.cancel"
      summary: "Ends a wait for a lock, or tells that it was granted already."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.cancel.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/check:
    post:
      operationId: "lock.check"
      summary: "Tells whether the owner holds the lock."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.check.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/info:
    post:
      operationId: "lock.info"
      summary: "Holders and waiters of a lock."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/list:
    post:
      operationId: "lock.list"
      summary: "Lists locks."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/break:
    post:
      operationId: "lock.break"
      summary: "Takes a lock away from its holders; their sessions are told."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.break.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/graph:
    post:
      operationId: "lock.graph"
      summary: "Who waits for whom."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.graph.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /lock/top:
    post:
      operationId: "lock.top"
      summary: "The locks for which most wait, and none for which nobody does."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/lock.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/publish:
    post:
      operationId: "queue.publish"
      summary: "Puts one message or several into a topic."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.publish.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/consume:
    post:
      operationId: "queue.consume"
      summary: "Hands out ready messages; each is to be acknowledged by its delivery id."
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
              "$ref": "#/components/schemas/queue.consume.request"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/queue.consume.request"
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
                "$ref": "#/components/schemas/queue.consume.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.consume.response"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/ack:
    post:
      operationId: "queue.ack"
      summary: "Ends deliveries: their messages are done."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.ack.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/nack:
    post:
      operationId: "queue.nack"
      summary: "Gives deliveries back as failed, with a delay or as dead letters."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.nack.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/extend:
    post:
      operationId: "queue.extend"
      summary: "Starts the visibility timeout of deliveries anew."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.extend.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/peek:
    post:
      operationId: "queue.peek"
      summary: "Shows messages without handing them out."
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
                "$ref": "#/components/schemas/queue.peek.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.peek.response"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/info:
    post:
      operationId: "queue.info"
      summary: "State and settings of a topic."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.info.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/delete:
    post:
      operationId: "queue.delete"
      summary: "Removes messages, by message or delivery id, whatever their state."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/list:
    post:
      operationId: "queue.list"
      summary: "Lists topics."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/stats:
    post:
      operationId: "queue.stats"
      summary: "Counters of a topic, or of all together."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.stats.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/configure:
    post:
      operationId: "queue.configure"
      summary: "Changes the settings that are given."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.configure.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/pause:
    post:
      operationId: "queue.pause"
      summary: "Stops handing out; publishing goes on."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.pause.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/resume:
    post:
      operationId: "queue.resume"
      summary: "Hands out again."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.resume.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/purge:
    post:
      operationId: "queue.purge"
      summary: "Removes all messages of a topic."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.purge.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/redrive:
    post:
      operationId: "queue.redrive"
      summary: "Puts dead letters back into their topic, or into one with the same `{tag}`. With ids only those, and of the topic's own messages those that wait for their time: they are ready at once."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.redrive.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/drop:
    post:
      operationId: "queue.drop"
      summary: "Deletes a topic with its messages, dead letters and settings."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.drop.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/top:
    post:
      operationId: "queue.top"
      summary: "Topics with all their numbers: those that hold most, then those with most traffic."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/table:
    post:
      operationId: "queue.table"
      summary: "Topics with all their numbers, by name."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.table.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/job:
    post:
      operationId: "queue.job"
      summary: "What became of a message, by its id or a delivery's: also after its end where the topic has keep_ms, and then with who had it."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.job.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/progress:
    post:
      operationId: "queue.progress"
      summary: "Says how far a delivery is; queue.job shows it where the topic has keep_ms."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.progress.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/get:
    post:
      operationId: "cache.get"
      summary: "Reads entries; with fill_ms one caller gets the right to fill a miss."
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
              "$ref": "#/components/schemas/cache.get.request"
          application/vnd.msgpack:
            schema:
              "$ref": "#/components/schemas/cache.get.request"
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.get.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/put:
    post:
      operationId: "cache.put"
      summary: "Stores an entry."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.put.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/delete:
    post:
      operationId: "cache.delete"
      summary: "Removes entries."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/touch:
    post:
      operationId: "cache.touch"
      summary: "Starts an entry's life anew."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.touch.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/add:
    post:
      operationId: "cache.add"
      summary: "Adds to a counter; ttl_ms counts at its creation only."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.add.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/invalidate:
    post:
      operationId: "cache.invalidate"
      summary: "Removes all entries of a cache, or those whose keys begin with prefix."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.invalidate.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/configure:
    post:
      operationId: "cache.configure"
      summary: "Changes the settings that are given."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.configure.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/stats:
    post:
      operationId: "cache.stats"
      summary: "Counters of a cache, or of all together."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.stats.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/drop:
    post:
      operationId: "cache.drop"
      summary: "Deletes a cache with its entries and settings."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.drop.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/top:
    post:
      operationId: "cache.top"
      summary: "Caches with their counters, the largest first."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.top.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/info:
    post:
      operationId: "cluster.info"
      summary: "Nodes, groups with their leaders, and the slot map."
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
                "$ref": "#/components/schemas/cluster.info.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.info.response"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/add:
    post:
      operationId: "cluster.add"
      summary: "Adds a node as a learner."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.add.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/promote:
    post:
      operationId: "cluster.promote"
      summary: "Makes a learner a voter."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.promote.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/remove:
    post:
      operationId: "cluster.remove"
      summary: "Removes a node."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.remove.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/replace:
    post:
      operationId: "cluster.replace"
      summary: "Gives a node that lost its data a new number under its old name."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.replace.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /cluster/transfer:
    post:
      operationId: "cluster.transfer"
      summary: "Hands the leadership of groups over."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.transfer.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/create:
    post:
      operationId: "token.create"
      summary: "Makes a token with a role. Its secret is told here, once, and kept nowhere."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.create.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/list:
    post:
      operationId: "token.list"
      summary: "Lists tokens, without their secrets."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/rotate:
    post:
      operationId: "token.rotate"
      summary: "Gives a token a new secret; the former one is good for ttl_ms more."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.rotate.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /token/revoke:
    post:
      operationId: "token.revoke"
      summary: "Ends a token, and every connection that was opened with it."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/token.revoke.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/set:
    post:
      operationId: "role.set"
      summary: "Makes a role or changes it, at once also for those who are connected."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.set.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/list:
    post:
      operationId: "role.list"
      summary: "Lists the roles that were made by role.set."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /role/delete:
    post:
      operationId: "role.delete"
      summary: "Removes a role that no token has."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/role.delete.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /audit/list:
    post:
      operationId: "audit.list"
      summary: "Who did what to whom, the latest first; prefix is of operations."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/audit.list.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/return:
    post:
      operationId: "queue.return"
      summary: "Gives deliveries back as if they had not been: neither failed nor counted."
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
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.return.reply"
        default:
          "$ref": "#/components/responses/Problem"
  /queue/find:
    post:
      operationId: "queue.find"
      summary: "Topics by a part of their names, the largest first, with their counters: a search in steps, see docs/clients/http.md."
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
                "$ref": "#/components/schemas/queue.find.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/queue.find.response"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/list:
    post:
      operationId: "cache.list"
      summary: "Caches with their counters, in the order of names."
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
                "$ref": "#/components/schemas/cache.list.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.list.response"
        default:
          "$ref": "#/components/responses/Problem"
  /cache/find:
    post:
      operationId: "cache.find"
      summary: "Keys of a cache by a part of them, in no order: a search in steps."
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
                "$ref": "#/components/schemas/cache.find.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cache.find.response"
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
          description: "9 comes first, 0 last."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9
        -
          name: "Rukun-Delay-Ms"
          in: "header"
          description: "Time before the message is ready."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 2592000000
        -
          name: "Rukun-Deliver-At"
          in: "header"
          description: "Earliest delivery, in milliseconds since 1970; 0: at once. A value that looks like a time in seconds or microseconds is rejected."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "The message expires so long after publishing; 0: the topic's."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 31536000000
        -
          name: "Rukun-Publish-Id"
          in: "header"
          description: "A repeat within the topic's dedup window gives the first one's id."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Group"
          in: "header"
          description: "Ordering group: at most one message of it is in flight."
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
          description: "9 comes first, 0 last."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9
        -
          name: "Rukun-Delay-Ms"
          in: "header"
          description: "Time before the message is ready."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 2592000000
        -
          name: "Rukun-Deliver-At"
          in: "header"
          description: "Earliest delivery, in milliseconds since 1970; 0: at once. A value that looks like a time in seconds or microseconds is rejected."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "The message expires so long after publishing; 0: the topic's."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 31536000000
        -
          name: "Rukun-Publish-Id"
          in: "header"
          description: "A repeat within the topic's dedup window gives the first one's id."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Group"
          in: "header"
          description: "Ordering group: at most one message of it is in flight."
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
          description: "Name of the topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "wait_ms"
          in: "query"
          description: "How long to wait; 0 answers at once."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 60000
        -
          name: "visibility_ms"
          in: "query"
          description: "Milliseconds until an unacknowledged message is redelivered. If omitted, the topic's setting applies."
          schema:
            type: "integer"
            format: "int64"
            minimum: 100
            maximum: 86400000
        -
          name: "consumer"
          in: "query"
          description: "Who consumes, for lists and logs."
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
          description: "Name of the topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "id"
          in: "query"
          description: "Id of a delivery or, where said, of a message."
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
          description: "Name of the topic."
          required: true
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "wait_ms"
          in: "query"
          description: "How long to wait; 0 answers at once."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 60000
        -
          name: "visibility_ms"
          in: "query"
          description: "Milliseconds until an unacknowledged message is redelivered. If omitted, the topic's setting applies."
          schema:
            type: "integer"
            format: "int64"
            minimum: 100
            maximum: 86400000
        -
          name: "consumer"
          in: "query"
          description: "Who consumes, for lists and logs."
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
          description: "Key of the entry."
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
          description: "Only if the entry has this version; 0: only if there is none."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "Life in milliseconds; of token.rotate: that of the former secret."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Soft-Ttl-Ms"
          in: "header"
          description: "Milliseconds until the entry is stale and one caller refreshes it. At most `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Fill-Token"
          in: "header"
          description: "Right to put a missing key, from cache.get; given to cache.get it goes back, and the next one fills."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Fence"
          in: "header"
          description: "Fence of a grant. Lower than the highest seen: refused."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 9007199254740991
        -
          name: "Rukun-Fence-Name"
          in: "header"
          description: "Whose fences are compared: usually the lock's name. It covers the keys or topics of one group: surely those with a common {tag}."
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
          description: "Key of the entry."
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
          description: "Only if the entry has this version; 0: only if there is none."
          schema:
            type: "integer"
            format: "int64"
            minimum: 0
            maximum: 9007199254740991
        -
          name: "Rukun-Ttl-Ms"
          in: "header"
          description: "Life in milliseconds; of token.rotate: that of the former secret."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Soft-Ttl-Ms"
          in: "header"
          description: "Milliseconds until the entry is stale and one caller refreshes it. At most `ttl_ms`."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 31536000000
        -
          name: "Rukun-Fill-Token"
          in: "header"
          description: "Right to put a missing key, from cache.get; given to cache.get it goes back, and the next one fills."
          schema:
            type: "string"
            minLength: 1
            maxLength: 512
        -
          name: "Rukun-Fence"
          in: "header"
          description: "Fence of a grant. Lower than the highest seen: refused."
          schema:
            type: "integer"
            format: "int64"
            minimum: 1
            maximum: 9007199254740991
        -
          name: "Rukun-Fence-Name"
          in: "header"
          description: "Whose fences are compared: usually the lock's name. It covers the keys or topics of one group: surely those with a common {tag}."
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
          description: "Key of the entry."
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
          description: "Key of the entry."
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
          description: "Key of the entry."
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
          description: "Only if the entry has this version; 0: only if there is none."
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
          description: "The entry does not exist any more."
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
                "$ref": "#/components/schemas/cluster.info.response"
            application/vnd.msgpack:
              schema:
                "$ref": "#/components/schemas/cluster.info.response"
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
      summary: "Returns Prometheus metrics. Needs no credentials with --open-metrics on."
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
          description: "The page."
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
          description: "The page."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      description: "The fields that every operation accepts."
    Problem:
      type: "object"
      description: "RFC 9457. What went wrong, and whether anything was done."
      properties:
        type:
          type: "string"
        title:
          type: "string"
        status:
          type: "integer"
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
        retryable:
          type: "boolean"
        outcome:
          type: "string"
          enum:
            - "not_done"
            - "unknown"
        granted:
          type: "boolean"
        detail:
          type: "string"
        field:
          type: "string"
        version:
          type: "integer"
          format: "int64"
        leader:
          type: "string"
        retry_after_ms:
          type: "integer"
          format: "int64"
        holders:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The owner given at acquiring."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "exclusive or shared."
            required:
              - "owner"
              - "mode"
        cycle:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The owner given at acquiring."
              resource:
                type: "string"
                description: "Name of the lock."
              by:
                type: "string"
                description: "Who holds it, or stands before the waiter."
            required:
              - "owner"
              - "resource"
              - "by"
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
          description: "Life in milliseconds; of token.rotate: that of the former secret."
          default: 10000
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    session.open.reply:
      type: "object"
      properties:
        session:
          type: "string"
          description: "Id of the session."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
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
          description: "Session id from session.open. Locks taken with it live as long as it does."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "session"
    session.keepalive.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
      required:
        - "ok"
    session.close:
      type: "object"
      properties:
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "session"
    session.close.reply:
      type: "object"
      properties:
        closed:
          type: "boolean"
          description: "The session is closed, its locks are free."
      required:
        - "closed"
    session.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "Id of the session."
              ttl_ms:
                type: "integer"
                format: "int64"
                description: "Time to live."
              locks:
                type: "integer"
                format: "int64"
                description: "One line a lock; of a session: how many it holds."
            required:
              - "session"
              - "ttl_ms"
              - "locks"
          description: "One line a session."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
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
                description: "Name of the lock."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "Exclusive, or shared with other shared holders."
                default: "exclusive"
            additionalProperties: false
            required:
              - "resource"
          description: "Several locks at once, all or nothing, under one fence."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Who holds or waits for a lock; within a session when one is given."
        mode:
          type: "string"
          enum:
            - "exclusive"
            - "shared"
          description: "Lock mode; exclusive if omitted. Not allowed with `resources`, whose items each have a mode."
          default: "exclusive"
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Lease in milliseconds from the grant. Not allowed with `session`. If both are omitted, the lease is 30000."
          default: 30000
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "How long to wait; 0 answers at once."
        min_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "An earlier release keeps the resource closed until then."
        max_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "Longest hold in milliseconds, renewals included; 0: no limit. At least `min_hold_ms`."
        lock_delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "How long the resource stays closed after an involuntary loss."
        priority:
          type: "integer"
          format: "int64"
          minimum: -1000
          maximum: 1000
          description: "Of a waiter: the lowest one is the victim of a deadlock."
        reentrant:
          type: "boolean"
          description: "Count repeated grants to one holder; as many releases free it."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "owner"
      description: "Use `lock.acquire.request`. This schema keeps the errors that it was released with, and no route uses it."
      allOf:
        -
          oneOf:
            -
              required:
                - "resource"
            -
              required:
                - "resources"
      deprecated: true
    lock.acquire.reply:
      type: "object"
      properties:
        granted:
          type: "boolean"
          description: "The lock is held."
        fence:
          type: "integer"
          format: "int64"
          description: "A number that grows with every grant; send it along with writes."
        lease_ms:
          type: "integer"
          format: "int64"
          description: "The lease; count it from when the request was sent."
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
          description: "Who holds or waits for a lock; within a session when one is given."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "New lease in milliseconds. If omitted, the lock keeps the length of its lease. Not allowed for a lock that belongs to a session."
          default: 30000
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "resource"
        - "owner"
      deprecated: true
      description: "Use `lock.renew.request`. This schema keeps the errors that it was released with, and no route uses it."
    lock.renew.reply:
      type: "object"
      properties:
        renewed:
          type: "boolean"
          description: "The lease starts anew."
        lease_ms:
          type: "integer"
          format: "int64"
          description: "The lease; count it from when the request was sent."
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
          description: "Who holds or waits for a lock; within a session when one is given."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Where to: a node's name, or a topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "The lock is free of this owner."
      required:
        - "released"
    lock.cancel:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Client id of the call to cancel."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Request number of the call to cancel."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "false: the call was answered before."
        granted:
          type: "boolean"
          description: "The lock is held."
        fence:
          type: "integer"
          format: "int64"
          description: "A number that grows with every grant; send it along with writes."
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
          description: "Who holds or waits for a lock; within a session when one is given."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "exclusive or shared."
        holders:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The owner given at acquiring."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "exclusive or shared."
              fence:
                type: "integer"
                format: "int64"
                description: "A number that grows with every grant; send it along with writes."
              session:
                type: "string"
                description: "Id of the session."
              lease_left_ms:
                type: "integer"
                format: "int64"
                description: "Time left, counted by the leader."
              count:
                type: "integer"
                format: "int64"
                description: "How many; of a holder: how often it holds the lock."
            required:
              - "owner"
              - "mode"
              - "fence"
          description: "Who holds the lock; in lists: how many."
        waiters:
          type: "array"
          items:
            type: "object"
            properties:
              owner:
                type: "string"
                description: "The owner given at acquiring."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "exclusive or shared."
              waited_ms:
                type: "integer"
                format: "int64"
                description: "How long it has waited, counted by the leader."
              priority:
                type: "integer"
                format: "int64"
                description: "The priority given."
            required:
              - "owner"
              - "mode"
              - "waited_ms"
          description: "Who waits, first come first; in lists: how many."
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
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "exclusive or shared."
              fence:
                type: "integer"
                format: "int64"
                description: "A number that grows with every grant; send it along with writes."
              holders:
                type: "integer"
                format: "int64"
                description: "Who holds the lock; in lists: how many."
              waiters:
                type: "integer"
                format: "int64"
                description: "Who waits, first come first; in lists: how many."
            required:
              - "resource"
              - "mode"
              - "fence"
              - "holders"
              - "waiters"
          description: "One line a lock; of a session: how many it holds."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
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
          description: "Fence of a grant. Lower than the highest seen: refused."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "resource"
    lock.break.reply:
      type: "object"
      properties:
        released:
          type: "boolean"
          description: "The lock is free of this owner."
      required:
        - "released"
    lock.graph:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "The owner given at acquiring."
              resource:
                type: "string"
                description: "Name of the lock."
              by:
                type: "string"
                description: "Who holds it, or stands before the waiter."
            required:
              - "owner"
              - "resource"
              - "by"
          description: "Who waits for what, held by whom."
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
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "exclusive or shared."
              fence:
                type: "integer"
                format: "int64"
                description: "A number that grows with every grant; send it along with writes."
              holders:
                type: "integer"
                format: "int64"
                description: "Who holds the lock; in lists: how many."
              waiters:
                type: "integer"
                format: "int64"
                description: "Who waits, first come first; in lists: how many."
            required:
              - "resource"
              - "mode"
              - "fence"
              - "holders"
              - "waiters"
          description: "One line a lock; of a session: how many it holds."
      required:
        - "locks"
    queue.publish:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        data:
          description: "The message; kept as the bytes and the encoding that it came in. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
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
                description: "The message; kept as the bytes and the encoding that it came in. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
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
                description: "A repeat within the topic's dedup window gives the first one's id."
              unique:
                type: "object"
                properties:
                  key:
                    type: "string"
                    minLength: 1
                    maxLength: 512
                    description: "The key."
                  scope:
                    type: "string"
                    enum:
                      - "queued"
                      - "acked"
                      - "window"
                    description: "How long the key stands."
                    default: "queued"
                additionalProperties: false
                required:
                  - "key"
                description: "At most one message with this key, while queued, until acked, or in the dedup window; the first one's id is returned."
              delay_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 2592000000
                description: "Time before the message is ready."
              deliver_at:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9007199254740991
                description: "Earliest delivery, in milliseconds since 1970; 0: at once. A value that looks like a time in seconds or microseconds is rejected."
              priority:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 9
                description: "9 comes first, 0 last."
              group:
                type: "string"
                minLength: 1
                maxLength: 512
                description: "Ordering group: at most one message of it is in flight."
              ttl_ms:
                type: "integer"
                format: "int64"
                minimum: 0
                maximum: 31536000000
                description: "The message expires so long after publishing; 0: the topic's."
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
                description: "Names and texts that travel with the message."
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
          description: "Several messages in one call; all are stored or none."
        publish_id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "A repeat within the topic's dedup window gives the first one's id."
        unique:
          type: "object"
          properties:
            key:
              type: "string"
              minLength: 1
              maxLength: 512
              description: "The key."
            scope:
              type: "string"
              enum:
                - "queued"
                - "acked"
                - "window"
              description: "How long the key stands."
              default: "queued"
          additionalProperties: false
          required:
            - "key"
          description: "At most one message with this key, while queued, until acked, or in the dedup window; the first one's id is returned."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 2592000000
          description: "Time before the message is ready."
        deliver_at:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Earliest delivery, in milliseconds since 1970; 0: at once. A value that looks like a time in seconds or microseconds is rejected."
        priority:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9
          description: "9 comes first, 0 last."
        group:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Ordering group: at most one message of it is in flight."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "The message expires so long after publishing; 0: the topic's."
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
          description: "Names and texts that travel with the message."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        fence_name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Whose fences are compared: usually the lock's name. It covers the keys or topics of one group: surely those with a common {tag}."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
      description: "Exactly one of data and messages is given."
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
          description: "Done; in the plural form: all of them."
        id:
          type: "string"
          description: "Of a delivery: what ack takes; of publish: the message."
        ids:
          type: "array"
          items:
            type: "string"
          description: "Message ids, in the order given."
      required:
        - "ok"
    queue.consume:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        consumer:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Who consumes, for lists and logs."
        max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Return up to this many messages, as the list `messages`. If omitted, the response is a single message."
          default: 1
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "How long to wait; 0 answers at once."
        visibility_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Milliseconds until an unacknowledged message is redelivered. If omitted, the topic's setting applies."
          default: 30000
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
      deprecated: true
      description: "Use `queue.consume.request`. This schema keeps the errors that it was released with, and no route uses it."
    queue.consume.reply:
      type: "object"
      properties:
        id:
          type: "string"
          description: "Of a delivery: what ack takes; of publish: the message."
        message_id:
          type: "string"
          description: "The message, the same over all its deliveries."
        message:
          description: "The data; null when no message is ready."
        message_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `message`. JSON only."
        attempt:
          type: "integer"
          format: "int64"
          description: "1 at the first delivery."
        priority:
          type: "integer"
          format: "int64"
          description: "The priority given."
        group:
          type: "string"
          description: "Ordering group."
        headers:
          type: "object"
          additionalProperties:
            type: "string"
          description: "Names and texts given at publishing."
        messages:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              message_id:
                type: "string"
                description: "The message, the same over all its deliveries."
              message:
                description: "The data; null when no message is ready."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              attempt:
                type: "integer"
                format: "int64"
                description: "1 at the first delivery."
              priority:
                type: "integer"
                format: "int64"
                description: "The priority given."
              group:
                type: "string"
                description: "Ordering group."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Names and texts given at publishing."
            required:
              - "id"
              - "message_id"
              - "attempt"
              - "message"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "message"
                  -
                    required:
                      - "message_base64"
          description: "One line a message; in lists: how many."
      deprecated: true
      description: "Use `queue.consume.response`. This schema keeps the errors that it was released with, and no route uses it."
    queue.ack:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        value:
          description: "Any value; kept as the bytes and the encoding that it came in. Of ack: the job's result, for topics with keep_ms. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of id and ids is given."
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
          description: "Done; in the plural form: all of them."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              ack:
                type: "boolean"
                description: "Done; in the plural form: all of them."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "ack"
          description: "One line an id or key, in the order given."
      required:
        - "ack"
    queue.nack:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 2592000000
          description: "Time before the message is ready again; without it the topic's retry policy."
        dead:
          type: "boolean"
          description: "Of nack: make it a dead letter now. Of purge and peek: the dead letters."
          default: false
        reason:
          type: "string"
          minLength: 1
          maxLength: 1024
          description: "Why it failed. It stays with the message as its header `rukun-reason`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of id and ids is given."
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
          description: "Done; in the plural form: all of them."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              ok:
                type: "boolean"
                description: "Done; in the plural form: all of them."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "ok"
          description: "One line an id or key, in the order given."
      required:
        - "ok"
    queue.extend:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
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
          description: "Time before an unacknowledged delivery is handed out again. Consume without it uses the topic's."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "visibility_ms"
      description: "Exactly one of id and ids is given."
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
          description: "Done; in the plural form: all of them."
        visibility_ms:
          type: "integer"
          format: "int64"
          description: "Time before an unacknowledged delivery is handed out again."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              ok:
                type: "boolean"
                description: "Done; in the plural form: all of them."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "ok"
          description: "One line an id or key, in the order given."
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
          description: "Id of a delivery or, where said, of a message."
        dead:
          type: "boolean"
          description: "Of nack: make it a dead letter now. Of purge and peek: the dead letters."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "Of a delivery: what ack takes; of publish: the message."
              message_id:
                type: "string"
                description: "The message, the same over all its deliveries."
              message:
                description: "The data; null when no message is ready."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              state:
                type: "string"
                description: "ready, delayed, in_flight or dead; of a job also done or removed."
              attempt:
                type: "integer"
                format: "int64"
                description: "1 at the first delivery."
              priority:
                type: "integer"
                format: "int64"
                description: "The priority given."
              group:
                type: "string"
                description: "Ordering group."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Names and texts given at publishing."
            required:
              - "message_id"
              - "state"
              - "attempt"
              - "message"
            allOf:
              -
                oneOf:
                  -
                    required:
                      - "message"
                  -
                    required:
                      - "message_base64"
          description: "One line a message; in lists: how many."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "messages"
      deprecated: true
      description: "Use `queue.peek.response`. This schema keeps the errors that it was released with, and no route uses it."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "Messages that can be handed out."
        delayed:
          type: "integer"
          format: "int64"
          description: "Messages that are not ready yet."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Messages handed out and not acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Dead letters."
        bytes:
          type: "integer"
          format: "int64"
          description: "Logical bytes held."
        paused:
          type: "boolean"
          description: "Nothing is handed out."
        visibility_ms:
          type: "integer"
          format: "int64"
          description: "Time before an unacknowledged delivery is handed out again."
        deliveries_max:
          type: "integer"
          format: "int64"
          description: "Deliveries before a message becomes a dead letter."
        retry_ms:
          type: "integer"
          format: "int64"
          description: "Delay after the first failure."
        retry_max_ms:
          type: "integer"
          format: "int64"
          description: "Longest delay after a failure."
        dedup_ms:
          type: "integer"
          format: "int64"
          description: "How long publish ids are remembered."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
        messages_max:
          type: "integer"
          format: "int64"
          description: "Most messages; 0: no bound."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Their bound; 0: none."
        keep_ms:
          type: "integer"
          format: "int64"
          description: "How long jobs are kept after their end."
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
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of id and ids is given."
      allOf:
        -
          oneOf:
            -
              required:
                - "id"
            -
              required:
                - "ids"
    queue.delete.reply:
      type: "object"
      properties:
        deleted:
          type: "boolean"
          description: "false: there was nothing to delete."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              deleted:
                type: "boolean"
                description: "false: there was nothing to delete."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "deleted"
          description: "One line an id or key, in the order given."
      required:
        - "deleted"
    queue.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "One line a message; in lists: how many."
            required:
              - "topic"
              - "messages"
          description: "One line a topic."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "topics"
    queue.stats:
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    queue.stats.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic."
        ready:
          type: "integer"
          format: "int64"
          description: "Messages that can be handed out."
        delayed:
          type: "integer"
          format: "int64"
          description: "Messages that are not ready yet."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Messages handed out and not acknowledged."
        dead:
          type: "integer"
          format: "int64"
          description: "Dead letters."
        bytes:
          type: "integer"
          format: "int64"
          description: "Logical bytes held."
        published:
          type: "integer"
          format: "int64"
          description: "Messages published."
        delivered:
          type: "integer"
          format: "int64"
          description: "Deliveries handed out."
        acked:
          type: "integer"
          format: "int64"
          description: "Messages acknowledged."
        failed:
          type: "integer"
          format: "int64"
          description: "Deliveries given back or timed out."
        expired:
          type: "integer"
          format: "int64"
          description: "What reached its time to live."
        durability:
          type: "string"
          description: "What an answered write is worth: where it is by then."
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
          description: "Time before an unacknowledged delivery is handed out again. Consume without it uses the topic's."
        deliveries_max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Deliveries before a message becomes a dead letter."
        retry_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Delay after the first failure; it doubles with each further one."
        retry_max_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "Longest delay after a failure."
        dedup_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "How long publish ids are remembered."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        messages_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Most messages in the topic; 0: no bound."
        bytes_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Most logical bytes; 0: no bound for a topic, for a cache 64 MiB a data group."
        keep_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "How long queue.job tells of a job after its end; 0: nothing is kept."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.configure.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.pause.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.resume.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
          description: "Of nack: make it a dead letter now. Of purge and peek: the dead letters."
          default: false
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.purge.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        count:
          type: "integer"
          format: "int64"
          description: "How many; of a holder: how often it holds the lock."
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
          description: "Name of the topic."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Where to: a node's name, or a topic."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 1000
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.redrive.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        count:
          type: "integer"
          format: "int64"
          description: "How many; of a holder: how often it holds the lock."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    queue.drop.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        count:
          type: "integer"
          format: "int64"
          description: "How many; of a holder: how often it holds the lock."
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
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "Messages that can be handed out."
              delayed:
                type: "integer"
                format: "int64"
                description: "Messages that are not ready yet."
              in_flight:
                type: "integer"
                format: "int64"
                description: "Messages handed out and not acknowledged."
              dead:
                type: "integer"
                format: "int64"
                description: "Dead letters."
              bytes:
                type: "integer"
                format: "int64"
                description: "Logical bytes held."
              oldest_ms:
                type: "integer"
                format: "int64"
                description: "For so long a message could have been handed out and nobody took it."
              published:
                type: "integer"
                format: "int64"
                description: "Messages published."
              delivered:
                type: "integer"
                format: "int64"
                description: "Deliveries handed out."
              acked:
                type: "integer"
                format: "int64"
                description: "Messages acknowledged."
              failed:
                type: "integer"
                format: "int64"
                description: "Deliveries given back or timed out."
              expired:
                type: "integer"
                format: "int64"
                description: "What reached its time to live."
              paused:
                type: "boolean"
                description: "Nothing is handed out."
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
          description: "One line a topic."
      required:
        - "topics"
    queue.table:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "Messages that can be handed out."
              delayed:
                type: "integer"
                format: "int64"
                description: "Messages that are not ready yet."
              in_flight:
                type: "integer"
                format: "int64"
                description: "Messages handed out and not acknowledged."
              dead:
                type: "integer"
                format: "int64"
                description: "Dead letters."
              bytes:
                type: "integer"
                format: "int64"
                description: "Logical bytes held."
              oldest_ms:
                type: "integer"
                format: "int64"
                description: "For so long a message could have been handed out and nobody took it."
              published:
                type: "integer"
                format: "int64"
                description: "Messages published."
              delivered:
                type: "integer"
                format: "int64"
                description: "Deliveries handed out."
              acked:
                type: "integer"
                format: "int64"
                description: "Messages acknowledged."
              failed:
                type: "integer"
                format: "int64"
                description: "Deliveries given back or timed out."
              expired:
                type: "integer"
                format: "int64"
                description: "What reached its time to live."
              paused:
                type: "boolean"
                description: "Nothing is handed out."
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
          description: "One line a topic."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "topics"
    queue.job:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Id of a delivery or, where said, of a message."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "id"
    queue.job.reply:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic."
        state:
          type: "string"
          description: "ready, delayed, in_flight or dead; of a job also done or removed."
        attempts:
          type: "integer"
          format: "int64"
          description: "How often it was handed out."
        failures:
          type: "integer"
          format: "int64"
          description: "How often that failed."
        published_at:
          type: "integer"
          format: "int64"
          description: "When it was published, in milliseconds since 1970."
        consumer:
          type: "string"
          description: "Who has it, or had it last: the name given to consume, or the client's id."
        taken_at:
          type: "integer"
          format: "int64"
          description: "When it was handed out, in milliseconds since 1970."
        ended_at:
          type: "integer"
          format: "int64"
          description: "When it ended, in milliseconds since 1970."
        reason:
          type: "string"
          description: "Why it failed last."
        progress:
          description: "What queue.progress said last."
        progress_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `progress`. JSON only."
        result:
          description: "What the ack brought."
        result_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `result`. JSON only."
        tries:
          type: "array"
          items:
            type: "object"
            properties:
              consumer:
                type: "string"
                description: "Who has it, or had it last: the name given to consume, or the client's id."
              taken_at:
                type: "integer"
                format: "int64"
                description: "When it was handed out, in milliseconds since 1970."
              ended_at:
                type: "integer"
                format: "int64"
                description: "When it ended, in milliseconds since 1970."
              end:
                type: "string"
                description: "failed or timed_out."
              reason:
                type: "string"
                description: "Why it failed last."
            required:
              - "consumer"
              - "taken_at"
              - "ended_at"
              - "end"
          description: "The last deliveries that failed."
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
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        value:
          description: "Any value; kept as the bytes and the encoding that it came in. Of ack: the job's result, for topics with keep_ms. At most 4096 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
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
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of id and ids is given."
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
          description: "Done; in the plural form: all of them."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              ok:
                type: "boolean"
                description: "Done; in the plural form: all of them."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "ok"
          description: "One line an id or key, in the order given."
      required:
        - "ok"
    cache.get:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry."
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
          description: "Several keys in one call."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        consistency:
          type: "string"
          enum:
            - "local"
            - "linearizable"
          description: "linearizable, or local: whatever the asked node has. Without it: no older than the position, linearizable where there is none."
        fill_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "Take part in filling a missing or stale key: one caller gets a fill token for so long, others the stale value or, within wait_ms, the new one. 0: a plain get."
        fill_token:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Right to put a missing key, from cache.get; given to cache.get it goes back, and the next one fills."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "How long to wait; 0 answers at once."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Use `cache.get.request`. This schema keeps the errors that it was released with, and no route uses it."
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
      deprecated: true
    cache.get.reply:
      type: "object"
      properties:
        found:
          type: "boolean"
          description: "Whether there is such an entry."
        value:
          description: "The value, converted to the encoding of the answer."
        value_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `value`. JSON only."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry; it grows with every change."
        stale:
          type: "boolean"
          description: "Past its soft life; someone refreshes it."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
        soft_ttl_ms:
          type: "integer"
          format: "int64"
          description: "How long it counts as fresh."
        fill_token:
          type: "string"
          description: "The right to put this missing key; others wait for it."
        entries:
          type: "array"
          items:
            type: "object"
            properties:
              key:
                type: "string"
                description: "The key."
              found:
                type: "boolean"
                description: "Whether there is such an entry."
              value:
                description: "The value, converted to the encoding of the answer."
              value_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `value`. JSON only."
              version:
                type: "integer"
                format: "int64"
                description: "Version of the entry; it grows with every change."
              stale:
                type: "boolean"
                description: "Past its soft life; someone refreshes it."
            required:
              - "key"
              - "found"
          description: "One line a key, in the order asked; of stats: entries held."
    cache.put:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry."
        k:
          description: "Alias of `key`, with the same type and limits."
        value:
          description: "Any value; kept as the bytes and the encoding that it came in. Of ack: the job's result, for topics with keep_ms. At most 3145728 bytes, or the node's --max-value-bytes (1 MiB by default) if that is less."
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
          description: "Name of the cache; without it the one without a name."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        soft_ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Milliseconds until the entry is stale and one caller refreshes it. At most `ttl_ms`."
        if_version:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Only if the entry has this version; 0: only if there is none."
        if_absent:
          type: "boolean"
          description: "Only if the key has no entry."
          default: false
        fill_token:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Right to put a missing key, from cache.get; given to cache.get it goes back, and the next one fills."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        fence_name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Whose fences are compared: usually the lock's name. It covers the keys or topics of one group: surely those with a common {tag}."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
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
    cache.put.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry; it grows with every change."
      required:
        - "ok"
        - "version"
    cache.delete:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry."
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
          description: "Several keys in one call."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        if_version:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Only if the entry has this version; 0: only if there is none."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of key and keys is given."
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
          description: "false: there was nothing to delete."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry; it grows with every change."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              key:
                type: "string"
                description: "The key."
              deleted:
                type: "boolean"
                description: "false: there was nothing to delete."
              version:
                type: "integer"
                format: "int64"
                description: "Version of the entry; it grows with every change."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "key"
              - "deleted"
          description: "One line an id or key, in the order given."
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
          description: "Name of the cache; without it the one without a name."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "false: there is no such entry."
      required:
        - "touched"
    cache.add:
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
          description: "Name of the cache; without it the one without a name."
        delta:
          type: "integer"
          format: "int64"
          minimum: -9223372036854775808
          maximum: 9223372036854775807
          description: "What to add."
        initial:
          type: "integer"
          format: "int64"
          minimum: -9223372036854775808
          maximum: 9223372036854775807
          description: "Value of a missing counter before the addition."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "The value, converted to the encoding of the answer."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry; it grows with every change."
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
          description: "Name of the cache; without it the one without a name."
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cache.invalidate.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        count:
          type: "integer"
          format: "int64"
          description: "How many; of a holder: how often it holds the lock."
      required:
        - "ok"
        - "count"
    cache.configure:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        bytes_max:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Most logical bytes; 0: no bound for a topic, for a cache 64 MiB a data group."
        policy:
          type: "string"
          enum:
            - "s3fifo"
            - "lru"
          description: "Which entries go when the cache is full."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cache.configure.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    cache.stats:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cache.stats.reply:
      type: "object"
      properties:
        entries:
          type: "integer"
          format: "int64"
          description: "One line a key, in the order asked; of stats: entries held."
        bytes:
          type: "integer"
          format: "int64"
          description: "Logical bytes held."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Their bound; 0: none."
        hits:
          type: "integer"
          format: "int64"
          description: "Reads that found an entry."
        misses:
          type: "integer"
          format: "int64"
          description: "Reads that found none."
        evicted:
          type: "integer"
          format: "int64"
          description: "Entries that went for want of room."
        expired:
          type: "integer"
          format: "int64"
          description: "What reached its time to live."
        durability:
          type: "string"
          description: "What an answered write is worth: where it is by then."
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
          description: "Name of the cache; without it the one without a name."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "cache"
    cache.drop.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
        count:
          type: "integer"
          format: "int64"
          description: "How many; of a holder: how often it holds the lock."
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
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "One line a key, in the order asked; of stats: entries held."
              bytes:
                type: "integer"
                format: "int64"
                description: "Logical bytes held."
              bytes_max:
                type: "integer"
                format: "int64"
                description: "Their bound; 0: none."
              hits:
                type: "integer"
                format: "int64"
                description: "Reads that found an entry."
              misses:
                type: "integer"
                format: "int64"
                description: "Reads that found none."
              fills:
                type: "integer"
                format: "int64"
                description: "Entries put with a fill token, since the nodes started."
              evicted:
                type: "integer"
                format: "int64"
                description: "Entries that went for want of room."
              expired:
                type: "integer"
                format: "int64"
                description: "What reached its time to live."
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
          description: "One line a cache."
      required:
        - "caches"
    cluster.info:
      type: "object"
      properties:
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "Name of the node: up to 64 letters, digits, dots, dashes and underscores."
        peer:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port at which other nodes reach it."
        http:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port of its HTTP interface."
        rpc:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port of its RPC interface."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    cluster.promote:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.promote.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    cluster.remove:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.remove.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    cluster.replace:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        peer:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port at which other nodes reach it."
        http:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port of its HTTP interface."
        rpc:
          type: "string"
          minLength: 1
          maxLength: 512
          pattern: "^.{1,253}:[0-9]{1,5}$"
          description: "host:port of its RPC interface."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    cluster.replace.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
          description: "Number of a group; without it all of them."
        to:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Where to: a node's name, or a topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cluster.transfer.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
          description: "What a token allows: admin, observer, app, or a role made by role.set."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 315360000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
        hash:
          type: "string"
          minLength: 1
          maxLength: 64
          pattern: "^[0-9a-f]{64}$"
          description: "SHA-256, in hex, of a token that was made elsewhere: name, dot, secret. Without it the node makes one and answers with it."
        limits:
          type: "string"
          minLength: 1
          maxLength: 100
          description: "Of a token, at each node: calls=N a second, in_flight=N at one time, connections=N of RPC and HTTP event streams, with commas between them."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "The token, which nobody can tell again; of a note: its name."
        hash:
          type: "string"
          description: "SHA-256 of the token, in hex: all that the cluster keeps."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
      required:
        - "hash"
    token.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "The name."
              role:
                type: "string"
                description: "What it allows."
              created_at:
                type: "integer"
                format: "int64"
                description: "When it was made, in milliseconds since 1970."
              rotated_at:
                type: "integer"
                format: "int64"
                description: "When it got its present secret."
              expires_at:
                type: "integer"
                format: "int64"
                description: "When it ends."
              former_until:
                type: "integer"
                format: "int64"
                description: "Until then the secret before the present one is good, too."
              limits:
                type: "string"
                description: "How much a node takes of it."
            required:
              - "name"
              - "role"
              - "created_at"
          description: "One line a token."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "tokens"
    token.rotate:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        ttl_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 31536000000
          description: "Life in milliseconds; of token.rotate: that of the former secret."
          default: 86400000
        hash:
          type: "string"
          minLength: 1
          maxLength: 64
          pattern: "^[0-9a-f]{64}$"
          description: "SHA-256, in hex, of a token that was made elsewhere: name, dot, secret. Without it the node makes one and answers with it."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    token.rotate.reply:
      type: "object"
      properties:
        token:
          type: "string"
          description: "The token, which nobody can tell again; of a note: its name."
        hash:
          type: "string"
          description: "SHA-256 of the token, in hex: all that the cluster keeps."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
      required:
        - "hash"
    token.revoke:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    token.revoke.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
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
          description: "Each an operation, `lock.info`, or an area, `lock.*`, and, after a blank, the prefix of the names for which it holds; without one it holds for all."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    role.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "The name."
              rules:
                type: "array"
                items:
                  type: "string"
                description: "What it allows."
            required:
              - "name"
              - "rules"
          description: "One line a role."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "roles"
    role.delete:
      type: "object"
      properties:
        name:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of a session, for who reads its record, or of a node, a token, a role."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "name"
    role.delete.reply:
      type: "object"
      properties:
        ok:
          type: "boolean"
          description: "Done; in the plural form: all of them."
      required:
        - "ok"
    audit.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 100
        after:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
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
                description: "When, in milliseconds since 1970."
              token:
                type: "string"
                description: "The token, which nobody can tell again; of a note: its name."
              operation:
                type: "string"
                description: "What was done."
              name:
                type: "string"
                description: "The name."
              from:
                type: "string"
                description: "From which address."
            required:
              - "at"
              - "token"
              - "operation"
              - "name"
              - "from"
          description: "One line each, the latest first."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "notes"
    queue.return:
      type: "object"
      properties:
        id:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Id of a delivery or, where said, of a message."
        ids:
          type: "array"
          minItems: 1
          maxItems: 1000
          items:
            type: "string"
            minLength: 1
            maxLength: 512
          description: "Several ids in one call."
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of id and ids is given."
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
          description: "Done; in the plural form: all of them."
        results:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              ok:
                type: "boolean"
                description: "Done; in the plural form: all of them."
              code:
                type: "string"
                description: "Why not: the code of an error."
            required:
              - "id"
              - "ok"
          description: "One line an id or key, in the order given."
      required:
        - "ok"
    queue.find:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names with this part; the case of ASCII letters does not count."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Continue after this one: `after` of the last answer."
        sort:
          type: "string"
          enum:
            - "name"
            - "ready"
            - "in_flight"
            - "delayed"
            - "dead"
            - "bytes"
          description: "name, or what there is most of first."
          default: "name"
        below:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Only what stands behind this line, for the next page: its `below`."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cache.list:
      type: "object"
      properties:
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names with this part; the case of ASCII letters does not count."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    cache.find:
      type: "object"
      properties:
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        prefix:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names that begin so."
        contains:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Only names with this part; the case of ASCII letters does not count."
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 200
          description: "The step ends once it has found this many keys. The Redis engine finishes its current SCAN page, so it can return more."
          default: 25
        after:
          type: "string"
          minLength: 1
          maxLength: 544
          description: "Continue after this one: `after` of the last answer."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
    FoundTopic:
      type: "object"
      properties:
        topic:
          type: "string"
          description: "Name of the topic."
        ready:
          type: "integer"
          format: "int64"
          description: "Messages that can be handed out."
        in_flight:
          type: "integer"
          format: "int64"
          description: "Messages handed out and not acknowledged."
        delayed:
          type: "integer"
          format: "int64"
          description: "Messages that are not ready yet."
        dead:
          type: "integer"
          format: "int64"
          description: "Dead letters."
        bytes:
          type: "integer"
          format: "int64"
          description: "Logical bytes held."
        published:
          type: "integer"
          format: "int64"
          description: "Messages published."
        acked:
          type: "integer"
          format: "int64"
          description: "Messages acknowledged."
        failed:
          type: "integer"
          format: "int64"
          description: "Deliveries given back or timed out."
        paused:
          type: "boolean"
          description: "Nothing is handed out."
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
          description: "The best matches of this step, in `sort` order."
        matched:
          type: "integer"
          format: "int64"
          description: "Number of topics that matched in this step."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
        "": {}
      required:
        - "topics"
        - "matched"
        - ""
      deprecated: true
      description: "Use `queue.find.response`. This schema keeps the errors that it was released with, and no route uses it."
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
          description: "Logical bytes held."
        bytes_max:
          type: "integer"
          format: "int64"
          description: "Size limit in bytes; 0: none."
        hits:
          type: "integer"
          format: "int64"
          description: "Reads that found an entry."
        misses:
          type: "integer"
          format: "int64"
          description: "Reads that found none."
        evicted:
          type: "integer"
          format: "int64"
          description: "Entries that went for want of room."
        expired:
          type: "integer"
          format: "int64"
          description: "What reached its time to live."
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
          description: "Pass it as after for the next page; absent at the end."
        "": {}
      required:
        - "caches"
        - ""
      deprecated: true
      description: "Use `cache.list.response`. This schema keeps the errors that it was released with, and no route uses it."
    FoundKey:
      type: "object"
      properties:
        key:
          type: "string"
          description: "The key."
        version:
          type: "integer"
          format: "int64"
          description: "Version of the entry; it grows with every change."
        size:
          type: "integer"
          format: "int64"
          description: "Size of the value in bytes."
        ttl_ms:
          type: "integer"
          format: "int64"
          description: "Time to live."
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
          description: "The matches of this step, in no particular order."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
        "": {}
      required:
        - "keys"
        - ""
      deprecated: true
      description: "Use `cache.find.response`. This schema keeps the errors that it was released with, and no route uses it."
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
          description: "Membership state, such as voter, learner or joining."
        up:
          type: "boolean"
          description: "Whether the responding node can reach it."
        damaged:
          type: "boolean"
          description: "Whether it has found corrupt data."
        memory:
          type: "string"
          description: "Memory pressure: calm, high or full."
        disk:
          type: "string"
          description: "Disk pressure: calm, high or full."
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
          description: "Offset of its clock from the responding node's."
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
      required:
        - "id"
        - "leader"
        - "term"
    cluster.info.reply:
      type: "object"
      properties:
        cluster:
          type: "string"
          description: "ID of the cluster; empty before bootstrap."
        history:
          type: "string"
          description: "ID of the cluster's data; empty before bootstrap."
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
        "": {}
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
        - ""
      deprecated: true
      description: "Use `cluster.info.response`. This schema keeps the errors that it was released with, and no route uses it."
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
          description: "Memory pressure: calm, high or full."
        used:
          type: "integer"
          format: "int64"
          description: "Memory in use, in bytes."
        bound:
          type: "integer"
          format: "int64"
          description: "Memory limit in bytes."
      required:
        - "level"
        - "used"
        - "bound"
    HealthDisk:
      type: "object"
      properties:
        level:
          type: "string"
          description: "Disk pressure: calm or full."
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
        peer_errors:
          type: "array"
          items:
            "$ref": "#/components/schemas/PeerError"
          description: "The peers that it cannot connect to."
        tls_expiry:
          "$ref": "#/components/schemas/TlsExpiry"
          description: "With TLS: the file that expires first."
        redis_full:
          type: "boolean"
          description: "Present if Redis is above 90% of its maxmemory."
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
    lock.acquire.request:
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
                description: "Name of the lock."
              mode:
                type: "string"
                enum:
                  - "exclusive"
                  - "shared"
                description: "Exclusive, or shared with other shared holders."
                default: "exclusive"
            additionalProperties: false
            required:
              - "resource"
          description: "Several locks at once, all or nothing, under one fence."
        owner:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Who holds or waits for a lock; within a session when one is given."
        mode:
          type: "string"
          enum:
            - "exclusive"
            - "shared"
          description: "Lock mode; exclusive if omitted. Not allowed with `resources`, whose items each have a mode."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Lease in milliseconds from the grant. Not allowed with `session`. If both are omitted, the lease is 30000."
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "How long to wait; 0 answers at once."
        min_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "An earlier release keeps the resource closed until then."
        max_hold_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 604800000
          description: "Longest hold in milliseconds, renewals included; 0: no limit. At least `min_hold_ms`."
        lock_delay_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 86400000
          description: "How long the resource stays closed after an involuntary loss."
        priority:
          type: "integer"
          format: "int64"
          minimum: -1000
          maximum: 1000
          description: "Of a waiter: the lowest one is the victim of a deadlock."
        reentrant:
          type: "boolean"
          description: "Count repeated grants to one holder; as many releases free it."
          default: false
        limit:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000000
          description: "Most lines in the answer; of a lock: how many may hold it (a semaphore)."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "owner"
      description: "Exactly one of resource and resources is given."
      allOf:
        -
          oneOf:
            -
              required:
                - "resource"
            -
              required:
                - "resources"
    lock.renew.request:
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
          description: "Who holds or waits for a lock; within a session when one is given."
        session:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Session id from session.open. Locks taken with it live as long as it does."
        fence:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Fence of a grant. Lower than the highest seen: refused."
        lease_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "New lease in milliseconds. If omitted, the lock keeps the length of its lease. Not allowed for a lock that belongs to a session."
        ttl_ms:
          description: "Alias of `lease_ms`, with the same type and limits."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "resource"
        - "owner"
    queue.consume.request:
      type: "object"
      properties:
        topic:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the topic."
        consumer:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Who consumes, for lists and logs."
        max:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 1000
          description: "Return up to this many messages, as the list `messages`. If omitted, the response is a single message."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "How long to wait; 0 answers at once."
        visibility_ms:
          type: "integer"
          format: "int64"
          minimum: 100
          maximum: 86400000
          description: "Milliseconds until an unacknowledged message is redelivered. If omitted, the topic's setting applies."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      required:
        - "topic"
    cache.get.request:
      type: "object"
      properties:
        key:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Key of the entry."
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
          description: "Several keys in one call."
        cache:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Name of the cache; without it the one without a name."
        consistency:
          type: "string"
          enum:
            - "local"
            - "linearizable"
          description: "linearizable, or local: whatever the asked node has. Without it: no older than the position, linearizable where there is none."
        fill_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "Take part in filling a missing or stale key: one caller gets a fill token for so long, others the stale value or, within wait_ms, the new one. 0: a plain get."
        fill_token:
          type: "string"
          minLength: 1
          maxLength: 512
          description: "Right to put a missing key, from cache.get; given to cache.get it goes back, and the next one fills."
        wait_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 60000
          description: "How long to wait; 0 answers at once."
        client:
          type: "string"
          minLength: 1
          maxLength: 64
          description: "Id of the client; with seq it names the request, so that a retry is harmless."
        seq:
          type: "integer"
          format: "int64"
          minimum: 1
          maximum: 9007199254740991
          description: "Number of the request, counted by the client from 1."
        first_unanswered:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 9007199254740991
          description: "Lowest seq whose answer the client still lacks."
        deadline_ms:
          type: "integer"
          format: "int64"
          minimum: 0
          maximum: 600000
          description: "The call is dropped so long after its reception; 0: the node's setting."
        position:
          type: "string"
          description: "What the client has seen, as a reply gave it: <history>:<group>=<index>,..."
        forward:
          type: "boolean"
          description: "false: not_leader with the leader's address instead of forwarding."
          default: true
      additionalProperties: false
      description: "Exactly one of key and keys is given."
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
    queue.consume.response:
      type: "object"
      properties:
        id:
          type: "string"
          description: "Of a delivery: what ack takes; of publish: the message."
        message_id:
          type: "string"
          description: "The message, the same over all its deliveries."
        message:
          description: "The data; null when no message is ready."
        message_base64:
          type: "string"
          contentEncoding: "base64"
          description: "Raw bytes in place of `message`. JSON only."
        attempt:
          type: "integer"
          format: "int64"
          description: "1 at the first delivery."
        priority:
          type: "integer"
          format: "int64"
          description: "The priority given."
        group:
          type: "string"
          description: "Ordering group."
        headers:
          type: "object"
          additionalProperties:
            type: "string"
          description: "Names and texts given at publishing."
        messages:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              message_id:
                type: "string"
                description: "The message, the same over all its deliveries."
              message:
                description: "The data; null when no message is ready."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              attempt:
                type: "integer"
                format: "int64"
                description: "1 at the first delivery."
              priority:
                type: "integer"
                format: "int64"
                description: "The priority given."
              group:
                type: "string"
                description: "Ordering group."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Names and texts given at publishing."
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
          description: "One line a message; in lists: how many."
    queue.peek.response:
      type: "object"
      properties:
        messages:
          type: "array"
          items:
            type: "object"
            properties:
              id:
                type: "string"
                description: "Of a delivery: what ack takes; of publish: the message."
              message_id:
                type: "string"
                description: "The message, the same over all its deliveries."
              message:
                description: "The data; null when no message is ready."
              message_base64:
                type: "string"
                contentEncoding: "base64"
                description: "Raw bytes in place of `message`. JSON only."
              state:
                type: "string"
                description: "ready, delayed, in_flight or dead; of a job also done or removed."
              attempt:
                type: "integer"
                format: "int64"
                description: "1 at the first delivery."
              priority:
                type: "integer"
                format: "int64"
                description: "The priority given."
              group:
                type: "string"
                description: "Ordering group."
              headers:
                type: "object"
                additionalProperties:
                  type: "string"
                description: "Names and texts given at publishing."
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
          description: "One line a message; in lists: how many."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "messages"
    cluster.info.response:
      type: "object"
      properties:
        cluster:
          type: "string"
          description: "ID of the cluster; empty before bootstrap."
        history:
          type: "string"
          description: "ID of the cluster's data; empty before bootstrap."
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
    queue.find.response:
      type: "object"
      properties:
        topics:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundTopic"
          description: "The best matches of this step, in `sort` order."
        matched:
          type: "integer"
          format: "int64"
          description: "Number of topics that matched in this step."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "topics"
        - "matched"
    cache.list.response:
      type: "object"
      properties:
        caches:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundCache"
          description: "The caches, sorted by name."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "caches"
    cache.find.response:
      type: "object"
      properties:
        keys:
          type: "array"
          items:
            "$ref": "#/components/schemas/FoundKey"
          description: "The matches of this step, in no particular order."
        after:
          type: "string"
          description: "Pass it as after for the next page; absent at the end."
      required:
        - "keys"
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
      description: "A token, NAME.SECRET, from token.create or --admin-token."
    certificate:
      type: "mutualTLS"
      description: "A client certificate whose common name is the name of a token."
