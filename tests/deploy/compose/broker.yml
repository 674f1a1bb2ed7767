# Where the image of Kafka cannot be had: DSV's own broker in its place.
services:
  init:
    depends_on: {kafka: {condition: service_started}}
  kafka:
    image: dsv:local
    command: [broker, --listen, ":9094", --advertise, "kafka:9094", --data-dir, /var/lib/dsv]
    environment: !reset {}
    healthcheck: !reset {}
    volumes: !override ["broker:/etc/dsv:ro,nocopy", "kafka-data:/var/lib/dsv"]
