# A trial cluster on one machine, with Prometheus. docs/operating/containers.md has the commands.

x-quorate: &quorate
  image: ${QUORATE_IMAGE:-localhost/quorate:2.0.0}
  # Only its owner can read a bundle. Group 0 may write to a new volume.
  user: "${QUORATE_UID:?set it to the owner of quorate-cluster, usually the output of id -u}:0"
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  mem_limit: 512m

x-node: &node
  <<: *quorate
  command: [node, --config, /etc/quorate/node.toml]
  environment:
    QUORATE_MIGRATE: ${QUORATE_MIGRATE:-false}
  cpus: 1

services:
  node-1:
    <<: *node
    volumes:
      - ./quorate-cluster/machines/node-1:/etc/quorate:ro,z
      - node-1:/var/lib/quorate

  node-2:
    <<: *node
    volumes:
      - ./quorate-cluster/machines/node-2:/etc/quorate:ro,z
      - node-2:/var/lib/quorate

  node-3:
    <<: *node
    volumes:
      - ./quorate-cluster/machines/node-3:/etc/quorate:ro,z
      - node-3:/var/lib/quorate

  gateway:
    <<: *quorate
    command: [gateway, --config, /etc/quorate/gateway.toml]
    # Five times a node's share, so that it can still reject calls when there are too many.
    cpu_shares: 5120
    ports: ["127.0.0.1:7400:7400"]
    volumes:
      - ./quorate-cluster/machines/gateway:/etc/quorate:ro,z

  public:
    <<: *quorate
    command: [gateway, --config, /etc/quorate/public-gateway.toml]
    ports: ["127.0.0.1:7480:7480"]
    volumes:
      - ./quorate-cluster/machines/public:/etc/quorate:ro,z

  prometheus:
    image: ${PROMETHEUS_IMAGE:-docker.io/prom/prometheus:v3.5.0}
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus]
    restart: unless-stopped
    mem_limit: 512m
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yaml:ro,z
      - ../monitoring/alerts.yaml:/etc/prometheus/alerts.yaml:ro,z
      - prometheus:/prometheus

volumes:
  node-1:
  node-2:
  node-3:
  prometheus:
