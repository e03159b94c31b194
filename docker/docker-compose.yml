# A three-node cluster with its data in volumes. In the repository root, run:
#     docker compose -f docker/docker-compose.yml up --build -d
# To store locks, queues and caches in Redis instead:
#     docker compose -f docker/docker-compose.yml --profile redis up --build -d
# On Debian 12, the command is docker-compose.
#
# The first start creates certificates, an admin token and the SQS key file. To set RUKUN_CA,
# RUKUN_TOKEN and RUKUN_ENDPOINTS in your shell:
#     eval "$(docker compose -f docker/docker-compose.yml run --rm -T connect)"
# With `connect aws`, the command also replaces the shell's AWS credentials with the cluster's.
#
# The nodes accept only TLS, on 127.0.0.1: HTTP on 7401-7403, RPC on 7501-7503, SQS on 7701-7703.
# They advertise their fixed addresses in the network below, which a Linux host can reach. On other
# hosts (Docker Desktop), the node that a client reaches forwards its requests to the leader.

x-node: &node
  image: rukun:local
  build:
    context: ..
    dockerfile: docker/Dockerfile
  restart: unless-stopped
  stop_grace_period: 15s
  depends_on: &after-certs
    certs:
      condition: service_completed_successfully

x-environment: &environment
  RUKUND_CLUSTER: compose
  RUKUND_PEERS: n1=172.30.74.11:7600,n2=172.30.74.12:7600,n3=172.30.74.13:7600
  RUKUND_TLS_CA: /certs/ca.pem
  RUKUND_ADMIN_TOKEN_FILE: /certs/admin.token
  RUKUND_SQS: "[::]:7700"
  RUKUND_SQS_KEY_FILE: /certs/sqs.key

x-redis: &redis
  RUKUND_ENGINE: redis
  RUKUND_REDIS_URL: redis://172.30.74.20:6379

services:
  # The CA's key stays in a volume that no node mounts.
  certs:
    image: rukun:local
    build:
      context: ..
      dockerfile: docker/Dockerfile
    profiles: [embedded, redis]
    user: root
    network_mode: none
    volumes: ["authority:/authority", "certs:/certs"]
    entrypoint: [sh, -euc]
    command:
      - |
        cd /authority
        for n in 1 2 3; do
          [ -e n$$n.key ] || rukun certs node n$$n 172.30.74.1$$n --dir .
        done
        rukun certs renew --dir .
        [ -e admin.token ] || (umask 077 && echo "root.$$(head -c 32 /dev/urandom | od -An -vtx1 | tr -d ' \n')" >admin.token)
        cp ca.pem n?.pem n?.key admin.token /certs/
        [ -s /certs/sqs.key ] || (umask 077 && od -An -vtx1 -N32 /dev/urandom | tr -d ' \n' >/certs/sqs.key)
        chown -R rukun: /certs

  # Prints shell commands. Only `connect aws` contacts the nodes.
  connect:
    image: rukun:local
    profiles: [connect]
    networks: [rukun]
    volumes: ["certs:/certs:ro"]
    environment:
      RUKUN_CA: /certs/ca.pem
      RUKUN_ENDPOINTS: tls://172.30.74.11:7500,tls://172.30.74.12:7500,tls://172.30.74.13:7500
    entrypoint:
      - sh
      - -euc
      - |
        # eval ignores this script's exit status, so give it a command that fails.
        fail() { echo "connect: $$1" >&2; echo false; exit 1; }
        access_key() { RUKUN_TOKEN=$$token rukun token aws-credentials; }
        case "$$*" in "" | aws) ;; *) fail "unknown argument '$$*'; use 'connect' or 'connect aws'" ;; esac
        [ -e /certs/admin.token ] || fail "the cluster has not been created; run 'up' first"
        token=$$(cat /certs/admin.token)
        if [ "$$*" = aws ]; then
          # Each attempt waits up to 10 s for the nodes to start.
          access_key 2>/dev/null || access_key 2>/dev/null || access_key ||
            fail "cannot get an access key, so no variable was set; check that the nodes are running"
          echo export AWS_ENDPOINT_URL_SQS=https://127.0.0.1:7701 AWS_ENDPOINT_URL_SNS=https://127.0.0.1:7701
          echo 'export AWS_CA_BUNDLE="$$PWD/rukun-ca.pem" AWS_DEFAULT_REGION="$${AWS_DEFAULT_REGION:-us-east-1}"'
          echo unset AWS_PROFILE AWS_SESSION_TOKEN AWS_SECURITY_TOKEN
        fi
        echo "cat >rukun-ca.pem <<'END'"
        cat /certs/ca.pem
        echo END
        echo 'export RUKUN_CA="$$PWD/rukun-ca.pem"'
        echo "export RUKUN_TOKEN=$$token"
        echo export RUKUN_ENDPOINTS=tls://127.0.0.1:7501,tls://127.0.0.1:7502,tls://127.0.0.1:7503
      - connect

  n1: &n1
    <<: *node
    profiles: [embedded]
    environment: &environment1
      <<: *environment
      RUKUND_NAME: n1
      RUKUND_TLS_CERT: /certs/n1.pem
      RUKUND_TLS_KEY: /certs/n1.key
      RUKUND_ADVERTISE_HTTP: 172.30.74.11:7400
      RUKUND_ADVERTISE_RPC: 172.30.74.11:7500
      RUKUND_ADVERTISE_PEER: 172.30.74.11:7600
    networks:
      rukun:
        ipv4_address: 172.30.74.11
    ports: ["127.0.0.1:7401:7400", "127.0.0.1:7501:7500", "127.0.0.1:7701:7700"]
    volumes: ["n1:/var/lib/rukun", "certs:/certs:ro"]

  n2: &n2
    <<: *node
    profiles: [embedded]
    environment: &environment2
      <<: *environment
      RUKUND_NAME: n2
      RUKUND_TLS_CERT: /certs/n2.pem
      RUKUND_TLS_KEY: /certs/n2.key
      RUKUND_ADVERTISE_HTTP: 172.30.74.12:7400
      RUKUND_ADVERTISE_RPC: 172.30.74.12:7500
      RUKUND_ADVERTISE_PEER: 172.30.74.12:7600
    networks:
      rukun:
        ipv4_address: 172.30.74.12
    ports: ["127.0.0.1:7402:7400", "127.0.0.1:7502:7500", "127.0.0.1:7702:7700"]
    volumes: ["n2:/var/lib/rukun", "certs:/certs:ro"]

  n3: &n3
    <<: *node
    profiles: [embedded]
    environment: &environment3
      <<: *environment
      RUKUND_NAME: n3
      RUKUND_TLS_CERT: /certs/n3.pem
      RUKUND_TLS_KEY: /certs/n3.key
      RUKUND_ADVERTISE_HTTP: 172.30.74.13:7400
      RUKUND_ADVERTISE_RPC: 172.30.74.13:7500
      RUKUND_ADVERTISE_PEER: 172.30.74.13:7600
    networks:
      rukun:
        ipv4_address: 172.30.74.13
    ports: ["127.0.0.1:7403:7400", "127.0.0.1:7503:7500", "127.0.0.1:7703:7700"]
    volumes: ["n3:/var/lib/rukun", "certs:/certs:ro"]

  r1:
    <<: *n1
    profiles: [redis]
    depends_on:
      <<: *after-certs
      redis:
        condition: service_started
    environment:
      <<: [*environment1, *redis]
    volumes: ["r1:/var/lib/rukun", "certs:/certs:ro"]

  r2:
    <<: *n2
    profiles: [redis]
    depends_on:
      <<: *after-certs
      redis:
        condition: service_started
    environment:
      <<: [*environment2, *redis]
    volumes: ["r2:/var/lib/rukun", "certs:/certs:ro"]

  r3:
    <<: *n3
    profiles: [redis]
    depends_on:
      <<: *after-certs
      redis:
        condition: service_started
    environment:
      <<: [*environment3, *redis]
    volumes: ["r3:/var/lib/rukun", "certs:/certs:ro"]

  redis:
    image: rukun-redis:local
    profiles: [redis]
    build:
      context: .
      dockerfile: redis.Dockerfile
    restart: unless-stopped
    networks:
      rukun:
        ipv4_address: 172.30.74.20
    volumes: ["redis:/data"]

networks:
  rukun:
    ipam:
      config:
        - subnet: 172.30.74.0/24

volumes:
  authority:
  certs:
  n1:
  n2:
  n3:
  r1:
  r2:
  r3:
  redis:
