<?xml version="1.0" encoding="UTF-8"?>
<!-- Only a list of jars, from which strimzi.sh generates Strimzi's CRDs. docs/install/strimzi.md names this version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.dsvault</groupId>
  <artifactId>strimzi-for-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <strimzi.version>1.2.0</strimzi.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>io.strimzi</groupId>
      <artifactId>api</artifactId>
      <version>${strimzi.version}</version>
    </dependency>
    <dependency>
      <groupId>io.strimzi</groupId>
      <artifactId>crd-generator</artifactId>
      <version>${strimzi.version}</version>
    </dependency>
  </dependencies>
</project>
