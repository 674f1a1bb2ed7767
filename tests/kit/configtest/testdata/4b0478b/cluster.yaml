# What this cluster is made of. Written by dsvctl init, which goes by it when it is run again.
cluster: dev
id: 064cb6f765af7d75199a5b57018d36dc
quorum:
    "n": 5
    k: 3
    w: 4
partitions: 12
brokers:
    - 127.0.0.1:43251
broker_tls: true
nodes:
    - id: n1
      host: 127.0.0.1
      names:
        - localhost
      ports:
        api: 44997
        peer: 42325
        gossip: 43709
      data_dir: data
    - id: n2
      host: 127.0.0.1
      names:
        - localhost
      ports:
        api: 39959
        peer: 40009
        gossip: 34123
      data_dir: data
    - id: n3
      host: 127.0.0.1
      names:
        - localhost
      ports:
        api: 39871
        peer: 36347
        gossip: 39201
      data_dir: data
    - id: n4
      host: 127.0.0.1
      names:
        - localhost
      ports:
        api: 44297
        peer: 46767
        gossip: 34685
      data_dir: data
    - id: n5
      host: 127.0.0.1
      names:
        - localhost
      ports:
        api: 46843
        peer: 41205
        gossip: 45041
      data_dir: data
keepers:
    - id: k1
      host: 127.0.0.1
      port: 45845
    - id: k2
      host: 127.0.0.1
      port: 37871
    - id: k3
      host: 127.0.0.1
      port: 34959
threshold: 2
