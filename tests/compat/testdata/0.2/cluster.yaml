# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.
cluster:
    name: stored
    id: ab8c54fd8f07ea0223c7caee1f1b02100e0c3ad89be65d8aa25f2e65101f5d3a
config: Co8CCgZzdG9yZWQQARoCbjEaAm4yGgJuMxoCbjQiIB18cFARNZExaRxoHkMau0mLbbVRTZW/+0HTPZdl51OuIiDnxqtGqtfNa4MeJdcUPdSELkebbOWB1nVTQoMX5ipyfSIglFT9V0cL0CMiEbBcQeD98LoE98q0dzxc/z8RiEcNVgoiIDhNnFfqP+AIVF8OhpZ/KOytIbtAwonU/NZMNn1uIZpAKiBMLmNc55yPkx6qr21CfmuCqVG8T2C6pCqEz6ehqEdmRyogV7AywSnRhFRorK39nh9cf4qNRgRjWeaiKf6VqXzR4EYwBDgCQANIA2oEAAECA2oEAQIDAGoEAgMAAaABA6oBCWRzdiBkZXZlbBJAuOCES5uH0BfEYrLj8/jDvuG8FeKAaSNUKOf6TdDfHCvv2pfwuw1JWFy3v7ykIlP4+ZbD4379fN1f/UN6GXSMBg==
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
