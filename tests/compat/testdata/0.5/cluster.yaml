# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.
cluster:
    name: stored
    id: db348620f0c3ec1be50111bafc72a49af78cd4500ca731efad2e3d89afad0eb1
config: CqcCCgZzdG9yZWQQARoCbjEaAm4yGgJuMxoCbjQiIMzXXZJQN93pb5yEnts37k6cmbW8nkYByAnL+m5hE3PuIiAy/KdqFv/no0Uw6158xlvURvBzOhoHMXw+EWTcUHGV+SIgT+RujzmyCNDuJFpxdNNnPZxt8a4ZUAqpXHBwbL3l+AAiIH4XdEcSvFZtBFSpo6C11hOA6g8JgmJYJ2265RCK7yEaKiBJ5r4DsthD+y/Yctzt42vobf2UzIZ1aqcFndnXCY1t7CogoiQ85Te6maB+ESuryatVYW/S90RMx1AkBVa4WVVmNbswBDgCQANIA2oEAAECA2oEAQIDAGoEAgMAAaABB6oBFmRzdiAwLjUuMCsxZWI3ZmNlNjE3MTKyAQhwYXltZW50cxJAo+9tVl5HcogIejUZvtKpjhaJT1ZUnXBt1HNq6n4TPpgaTj8N3mk1DgWhM0Gp+Hn7stmqvHylImTZzfuAJrp5DA==
protected: [payments]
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
nodes:
    - id: n1
      host: 127.0.0.11
      names:
        - vault.invalid
      ports:
        api: 9400
        peer: 9401
        gossip: 9402
      data_dir: /srv/dsv
    - id: n2
      host: 127.0.0.12
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
    - id: n3
      host: 127.0.0.13
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
    - id: n4
      host: 127.0.0.14
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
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
zones: {a: [n1, k1], b: [n2, k2], c: [n3, k3], d: [n4, k4]}
