# Node n1 of dev. Every key is explained in docs/OPERATIONS.md.
cluster:
    name: dev
    id: 064cb6f765af7d75199a5b57018d36dc
node:
    id: n1
    data_dir: data
members:
    - id: n1
      peer: 127.0.0.1:42325
      gossip: 127.0.0.1:43709
      api: 127.0.0.1:44997
    - id: n2
      peer: 127.0.0.1:40009
      gossip: 127.0.0.1:34123
      api: 127.0.0.1:39959
    - id: n3
      peer: 127.0.0.1:36347
      gossip: 127.0.0.1:39201
      api: 127.0.0.1:39871
    - id: n4
      peer: 127.0.0.1:46767
      gossip: 127.0.0.1:34685
      api: 127.0.0.1:44297
    - id: n5
      peer: 127.0.0.1:41205
      gossip: 127.0.0.1:45041
      api: 127.0.0.1:46843
quorum:
    "n": 5
    k: 3
    w: 4
log:
    brokers:
        - 127.0.0.1:43251
    partitions: 12
    tls: true
keepers:
    threshold: 2
    targets:
        - id: k1
          address: 127.0.0.1:45845
        - id: k2
          address: 127.0.0.1:37871
        - id: k3
          address: 127.0.0.1:34959
identity:
    ca: ca.crt
    cert: tls.crt
    key: tls.key
keys:
    log: log.key
    gossip: gossip.key
