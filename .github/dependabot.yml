# Each ecosystem gets one request a week. A dependency that needs work by hand gets a request of its own, so that it
# holds up no other. The cooldown leaves time for a bad release to be withdrawn, and does not delay security updates.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /tools, /tests/interop/clients/goapi]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      go:
        patterns: ["*"]
        exclude-patterns:
          - github.com/dgraph-io/badger/v4 # The patch must follow: see third_party/README.md.
          - github.com/hashicorp/vault # SECURITY.md and dsv.openvex.json must follow.

  # Dependabot reads only files named pom.xml, so Strimzi's version in tests/deploy/kubernetes is raised by hand.
  - package-ecosystem: maven
    directories: [/tests/kit/kafka, /tests/interop/clients/java/driver, /tests/interop/clients/java/spring]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      maven:
        patterns: ["*"]
        exclude-patterns:
          - org.apache.kafka:* # The package dsv-kafka must follow: see tools/dist/kafka/jars.sh.
    ignore:
      - dependency-name: org.slf4j:slf4j-simple # Kafka logs nothing through a binding of version 2.
        update-types: [version-update:semver-major]

  - package-ecosystem: npm
    directories: [/sdk/node]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      npm:
        patterns: ["*"]
        exclude-patterns:
          - typescript # typescript-eslint supports a new release only later.

  - package-ecosystem: pip
    directories: [/sdk/python]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}

  - package-ecosystem: github-actions
    directories: [/]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: docker
    directories: [/]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}

  - package-ecosystem: docker-compose
    directories: [/]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    ignore:
      - dependency-name: dsv # make image builds it.
