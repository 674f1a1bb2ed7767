# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.
cluster:
    name: stored
    id: 8bc7678eba961d20f4e9d44ae18ab4477f2ea888ade878f20bdd0f7c4a546b0f
config: CqcCCgZzdG9yZWQQARoCbjEaAm4yGgJuMxoCbjQiIL6MybshaYiHaNilSYPMxpNQxtW1vq2KMYXhFyc7Wjs5IiC9nNLhnufXgJW3dpQ7UHsnDZm4AQEsfs4O71Laimb18SIgj1P2djUCWezeVUFCXBvVuHPoM/bZhebMsaFl70mH3KoiIJh2+HOqey6qfURXly2Xo/mZPwIH9CwRVSwsJ6RrglnIKiB8N3rr6AXLcRnMivhuqoClgrf6OP0rDTGkSLDB4zBSHiogzPX7IJlhsrYKOA/nEptqa6EvFGBwltUT49feEYTJ1LAwBDgCQANIA2oEAAECA2oEAQIDAGoEAgMAAaABCKoBFmRzdiAwLjYuMCs5NzUyNWU0MTEzYTGyAQhwYXltZW50cxJAqlEYbo/epIlP43jzXl7JlSBTn55+v9U/DSYT6GIaIi8HgAg4FB2qdfno9O8Wi/d2mzen9Pzu+5BZdOpSdZHcAw==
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
      backups: s3://backups-n1/dsv
    - id: n2
      host: 127.0.0.12
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
      backups: s3://backups-n2/dsv
    - id: n3
      host: 127.0.0.13
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
      backups: s3://backups-n3/dsv
    - id: n4
      host: 127.0.0.14
      ports:
        api: 8400
        peer: 8401
        gossip: 8402
      data_dir: data
      backups: s3://backups-n4/dsv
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
keep_backups: 720h0m0s
