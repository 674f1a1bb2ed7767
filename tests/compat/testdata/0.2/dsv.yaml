# Node n1 of stored. Every key is explained in docs/OPERATIONS.md.
cluster:
    name: stored
    id: ab8c54fd8f07ea0223c7caee1f1b02100e0c3ad89be65d8aa25f2e65101f5d3a
node:
    id: n1
    data_dir: /srv/dsv
members:
    - id: n1
      peer: 127.0.0.11:9401
      gossip: 127.0.0.11:9402
      api: 127.0.0.11:9400
    - id: n2
      peer: 127.0.0.12:8401
      gossip: 127.0.0.12:8402
      api: 127.0.0.12:8400
    - id: n3
      peer: 127.0.0.13:8401
      gossip: 127.0.0.13:8402
      api: 127.0.0.13:8400
    - id: n4
      peer: 127.0.0.14:8401
      gossip: 127.0.0.14:8402
      api: 127.0.0.14:8400
quorum:
    "n": 4
    k: 2
    w: 3
log:
    brokers:
        - 127.0.0.21:9093
        - 127.0.0.22:9093
    partitions: 3
    keep: 168h0m0s
    tls: true
keepers:
    threshold: 3
    targets:
        - id: k1
          address: 127.0.0.11:9410
        - id: k2
          address: 127.0.0.12:9410
        - id: k3
          address: 127.0.0.13:9410
        - id: k4
          address: 127.0.0.14:9410
identity:
    ca: ca.crt
    cert: tls.crt
    key: tls.key
keys:
    log: log.key
    gossip: gossip.key
    member: member.key
    people: people.pub
