# The tutorial's environment: three nodes, and a toolbox with the CLI and all five SDKs.
#     docker compose up --build -d
#     docker compose exec toolbox bash
# The nodes serve HTTP on 127.0.0.1:7401-7403, or on the ports in RUKUN_N1_PORT to RUKUN_N3_PORT.
# They have no TLS and no tokens. docker/docker-compose.yml has a cluster with both.

x-environment: &environment
  RUKUND_CLUSTER: tutorial
  RUKUND_INSECURE: "on"
  RUKUND_PEERS: n1=n1:7600,n2=n2:7600,n3=n3:7600

x-node: &node
  build:
    context: .
    dockerfile: docker/Dockerfile

services:
  n1:
    <<: *node
    environment:
      <<: *environment
      RUKUND_NAME: n1
      RUKUND_ADVERTISE_HTTP: n1:7400
      RUKUND_ADVERTISE_RPC: n1:7500
      RUKUND_ADVERTISE_PEER: n1:7600
    ports: ["127.0.0.1:${RUKUN_N1_PORT:-7401}:7400"]
    volumes: ["n1:/var/lib/rukun"]

  n2:
    <<: *node
    environment:
      <<: *environment
      RUKUND_NAME: n2
      RUKUND_ADVERTISE_HTTP: n2:7400
      RUKUND_ADVERTISE_RPC: n2:7500
      RUKUND_ADVERTISE_PEER: n2:7600
    ports: ["127.0.0.1:${RUKUN_N2_PORT:-7402}:7400"]
    volumes: ["n2:/var/lib/rukun"]

  n3:
    <<: *node
    environment:
      <<: *environment
      RUKUND_NAME: n3
      RUKUND_ADVERTISE_HTTP: n3:7400
      RUKUND_ADVERTISE_RPC: n3:7500
      RUKUND_ADVERTISE_PEER: n3:7600
    ports: ["127.0.0.1:${RUKUN_N3_PORT:-7403}:7400"]
    volumes: ["n3:/var/lib/rukun"]

  # It starts when the nodes are ready, so the first command in it does not have to wait.
  toolbox:
    build:
      context: .
      dockerfile: docker/toolbox.Dockerfile
    init: true
    depends_on:
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
    environment:
      RUKUN_ENDPOINTS: n1:7500,n2:7500,n3:7500
    volumes: ["./tutorial:/rukun/tutorial:z"]

volumes:
  n1:
  n2:
  n3:
