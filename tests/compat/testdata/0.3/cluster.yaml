# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.
cluster:
    name: stored
    id: 395f3e950e5d51cba112aecf59e1d639f31f34e66dd15993c729146f8b3384f0
config: Co8CCgZzdG9yZWQQARoCbjEaAm4yGgJuMxoCbjQiIHXldKNwnySAPkVePjpJhJOIVdAGJW/eVE0JYEjB0pmuIiAmhv8tdyhWH48Aa2IKVaWua2mXOqMq5py1dB4ynPQUuCIgrOiAGeLCKX9Nh9Au5k4vtUw8qXidvuQhtLbMz/TOT0wiIFB8Jhorx9z7YCgQmg/8k2uDuz1oMTKj2nIb8n8bwh3UKiAvGdPfCIaKX4Bhybp+n9Thb8o/GulsWQoubrwHhGocvCogLIa1+yc1dY5aiVpyFoI72kyyqNkfbmEMml0PNektAF8wBDgCQANIA2oEAAECA2oEAQIDAGoEAgMAAaABBaoBCWRzdiBkZXZlbBJAZ6owm3jezNTyBugGLvMBYpcOVTy+9KSNBIK4QbeqYeBr55NKm/NlBVneZkHpLyYL6V81IHPu595lib6Vw9bADw==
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
