# A whole cluster on one machine: Kafka, init, three keepers, five nodes.
#
#   make image && docker compose up -d
#   docker compose cp init:/cluster/ca/ca.crt . && docker compose cp init:/cluster/token .
#   export DSV_ADDR=https://localhost:8441 DSV_CA=ca.crt DSV_TOKEN_FILE=token
#   bin/dsvctl status
#
# After a restart of the machine it is up again by itself.
#
# INSECURE, for trying DSV out: the keepers write their shares to disk, into the
# volumes k1-insecure-shares and so on. Keepers on the machine of all their nodes
# protect nothing anyway, and one broker is one disk.

name: dsv

x-dsv: &dsv
  image: dsv:local
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {core: 0, memlock: 8388608}

# Only init sees all that it makes. Nodes, keepers and the broker see the folder of their kind.
x-init: &init
  <<: *dsv
  restart: "no"
  read_only: false # compose writes the topology into the container
  configs: [{source: topology, target: /topology.yaml}]
  volumes:
    - "cluster:/cluster"
    - "broker:/cluster/broker"
    - "keepers:/cluster/keepers"
    - "nodes:/cluster/nodes"

x-keeper: &keeper
  <<: *dsv
  entrypoint: [dsvkeeper]
  # A keeper that protects something has no such folder: its shares are in memory only.
  command: [--insecure-shares-dir, /var/lib/dsv]
  depends_on:
    init-files: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, dsvnode, probe, --keeper, "localhost:8410"]
    interval: 10s
    timeout: 5s
    start_period: 5s

x-node: &node
  <<: *dsv
  command: [serve, --config, dsv.yaml]
  environment:
    DSV_DATA_DIR: /var/lib/dsv
  depends_on:
    init: {condition: service_completed_successfully}
    k1: {condition: service_started}
    k2: {condition: service_started}
    k3: {condition: service_started}
  healthcheck:
    test: [CMD, dsvnode, probe, --config, dsv.yaml]
    interval: 10s
    timeout: 5s
    start_period: 30s
  stop_grace_period: 30s

services:
  # Certificates and keys, before Kafka, which needs them to listen.
  init-files:
    <<: *init
    entrypoint: [dsvctl]
    command: [init, --dir, /cluster, --file, /topology.yaml, --offline]

  # Topics, CONFIG and the first token, once Kafka listens.
  init:
    <<: *init
    entrypoint: [dsvctl]
    command: [init, --dir, /cluster, --file, /topology.yaml]
    depends_on:
      kafka: {condition: service_healthy}

  kafka:
    image: apache/kafka:4.4.0
    restart: unless-stopped
    user: "1000:1000"
    depends_on:
      init-files: {condition: service_completed_successfully}
    # The listener for nodes is not called SSL: the image would then insist on
    # keystores with passwords, and ours are PEM.
    environment:
      CLUSTER_ID: ZHN2LWNvbXBvc2Utb25lMQ
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LISTENERS: LOG://:9094,LOCAL://localhost:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: LOG://kafka:9094,LOCAL://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: LOG:SSL,LOCAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: LOCAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_SSL_KEYSTORE_TYPE: PEM
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/dsv/keystore.pem
      KAFKA_SSL_TRUSTSTORE_TYPE: PEM
      KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/dsv/ca.crt
      KAFKA_SSL_CLIENT_AUTH: required
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_LOG_DIRS: /var/lib/kafka/data
    volumes: ["broker:/etc/dsv:ro,nocopy", "kafka-data:/var/lib/kafka/data"]
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/localhost/9092"]
      interval: 2s
      timeout: 2s
      retries: 30
      start_period: 5s

  k1:
    <<: *keeper
    working_dir: /etc/dsv/k1
    volumes: ["keepers:/etc/dsv:ro,nocopy", "k1-insecure-shares:/var/lib/dsv"]
  k2:
    <<: *keeper
    working_dir: /etc/dsv/k2
    volumes: ["keepers:/etc/dsv:ro,nocopy", "k2-insecure-shares:/var/lib/dsv"]
  k3:
    <<: *keeper
    working_dir: /etc/dsv/k3
    volumes: ["keepers:/etc/dsv:ro,nocopy", "k3-insecure-shares:/var/lib/dsv"]

  n1:
    <<: *node
    working_dir: /etc/dsv/n1
    ports: ["127.0.0.1:8441:8400"]
    volumes: ["nodes:/etc/dsv:ro,nocopy", "n1-data:/var/lib/dsv"]
  n2:
    <<: *node
    working_dir: /etc/dsv/n2
    ports: ["127.0.0.1:8442:8400"]
    volumes: ["nodes:/etc/dsv:ro,nocopy", "n2-data:/var/lib/dsv"]
  n3:
    <<: *node
    working_dir: /etc/dsv/n3
    ports: ["127.0.0.1:8443:8400"]
    volumes: ["nodes:/etc/dsv:ro,nocopy", "n3-data:/var/lib/dsv"]
  n4:
    <<: *node
    working_dir: /etc/dsv/n4
    ports: ["127.0.0.1:8444:8400"]
    volumes: ["nodes:/etc/dsv:ro,nocopy", "n4-data:/var/lib/dsv"]
  n5:
    <<: *node
    working_dir: /etc/dsv/n5
    ports: ["127.0.0.1:8445:8400"]
    volumes: ["nodes:/etc/dsv:ro,nocopy", "n5-data:/var/lib/dsv"]

configs:
  topology:
    content: |
      cluster: {name: dsv}
      log: {brokers: ["kafka:9094"]}
      nodes:
        - {id: n1, host: n1, names: [localhost, 127.0.0.1]}
        - {id: n2, host: n2, names: [localhost, 127.0.0.1]}
        - {id: n3, host: n3, names: [localhost, 127.0.0.1]}
        - {id: n4, host: n4, names: [localhost, 127.0.0.1]}
        - {id: n5, host: n5, names: [localhost, 127.0.0.1]}
      keepers:
        targets: [{id: k1, address: "k1:8410"}, {id: k2, address: "k2:8410"}, {id: k3, address: "k3:8410"}]

volumes:
  cluster:
  broker:
  keepers:
  nodes:
  kafka-data:
  k1-insecure-shares:
  k2-insecure-shares:
  k3-insecure-shares:
  n1-data:
  n2-data:
  n3-data:
  n4-data:
  n5-data:
