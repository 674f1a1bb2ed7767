cluster:
  name: prod
  id: 6f1d2c3b4a59687786950a1b2c3d4e5f
node:
  id: n1
  data_dir: data
members:
  - {id: n1, peer: "10.0.0.1:8401", gossip: "10.0.0.1:8402", api: "vault1.example.com:8400"}
  - {id: n2, peer: "10.0.0.2:8401", gossip: "10.0.0.2:8402", api: "vault2.example.com:8400"}
  - {id: n3, peer: "10.0.0.3:8401", gossip: "10.0.0.3:8402", api: "vault3.example.com:8400"}
  - {id: n4, peer: "10.0.0.4:8401", gossip: "10.0.0.4:8402", api: "vault4.example.com:8400"}
  - {id: n5, peer: "10.0.0.5:8401", gossip: "10.0.0.5:8402", api: "vault5.example.com:8400"}
quorum: {n: 5, k: 3, w: 4}
log:
  brokers: ["kafka1.example.com:9094", "kafka2.example.com:9094"]
keepers:
  targets:
    - {id: k1, address: "keeper1.example.com:8410"}
    - {id: k2, address: "keeper2.example.com:8410"}
    - {id: k3, address: "keeper3.example.com:8410"}
identity: {ca: ca.crt, cert: tls.crt, key: tls.key}
keys: {log: log.key, gossip: gossip.key, member: member.key}
