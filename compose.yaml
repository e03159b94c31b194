# The tutorial's environment: three nodes, and a toolbox with the CLI and all five SDKs.
#     docker compose up --build -d
#     docker compose exec toolbox bash
# The nodes serve HTTP on 127.0.0.1:7401-7403, or on the ports in RUKUN_N1_PORT to RUKUN_N3_PORT.
# They have no TLS and no tokens. docker/docker-compose.yml has a cluster with both.

x-environment: &environment
  RUKUND_CLUSTER: tutorial
  RUKUND_INSECURE: "on"
  RUKUND_PEERS: n1=172.30.75.11:7600,n2=172.30.75.12:7600,n3=172.30.75.13:7600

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
      RUKUND_ADVERTISE_HTTP: 172.30.75.11:7400
      RUKUND_ADVERTISE_RPC: 172.30.75.11:7500
      RUKUND_ADVERTISE_PEER: 172.30.75.11:7600
    networks:
      default:
        ipv4_address: 172.30.75.11
    ports: ["127.0.0.1:${RUKUN_N1_PORT:-7401}:7400"]
    volumes: ["n1:/var/lib/rukun"]

  n2:
    <<: *node
    environment:
      <<: *environment
      RUKUND_NAME: n2
      RUKUND_ADVERTISE_HTTP: 172.30.75.12:7400
      RUKUND_ADVERTISE_RPC: 172.30.75.12:7500
      RUKUND_ADVERTISE_PEER: 172.30.75.12:7600
    networks:
      default:
        ipv4_address: 172.30.75.12
    ports: ["127.0.0.1:${RUKUN_N2_PORT:-7402}:7400"]
    volumes: ["n2:/var/lib/rukun"]

  n3:
    <<: *node
    environment:
      <<: *environment
      RUKUND_NAME: n3
      RUKUND_ADVERTISE_HTTP: 172.30.75.13:7400
      RUKUND_ADVERTISE_RPC: 172.30.75.13:7500
      RUKUND_ADVERTISE_PEER: 172.30.75.13:7600
    networks:
      default:
        ipv4_address: 172.30.75.13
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
      RUKUN_ENDPOINTS: 172.30.75.11:7500,172.30.75.12:7500,172.30.75.13:7500
    networks:
      default:
        ipv4_address: 172.30.75.20
    volumes: ["./tutorial:/rukun/tutorial:z"]

networks:
  default:
    ipam:
      config:
        - subnet: 172.30.75.0/24

volumes:
  n1:
  n2:
  n3:
