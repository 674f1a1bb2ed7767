# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.
cluster:
    name: stored
    id: 80a5d2820111028c138cadba2d6ee4938f8dadfd254d60cfc74f0d267d386f77
config: CqcCCgZzdG9yZWQQARoCbjEaAm4yGgJuMxoCbjQiIJiC9i6k9hnGvEL1QPzDGZcdSPJt9HfUjcO9R/0frcvsIiAB/3oYtrKQswce4S/5T1BhwfsobIlVmt90RJa9nenSaSIg+KfYb4bJyDl7BdLbtQrvP4RJqJ+dD1OkF4w/YZllmiAiIOcFnWP5BLodu4gXwLfPhNhb7OIjxDT4VOCxAt1gA8qaKiC4fXGTB6m1r62IVQQ05ToqJPjoLtjheMV8I2qIvsyMQiogWZiAqSDNxN4a7rWsODFraLskA+g8bB2Of45XzA9th8swBDgCQANIA2oEAAECA2oEAQIDAGoEAgMAAaABBqoBFmRzdiAwLjQuMCs2ODQ3ZjEwZGEzODeyAQhwYXltZW50cxJAOiC6/F4Eis6T9IVR2nFLaaKR3kwO9zJyEDFV+m8fP+NSPOafde6YjlfljTn0hsEzZ2o2CTusUAZrnucClZ/eCQ==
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
