<?xml version="1.0" encoding="UTF-8"?>
<!-- Only a list of jars, which tests/interop/clients/run.sh copies. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.dsvault</groupId>
  <artifactId>driver-for-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.github.jopenlibs</groupId>
      <artifactId>vault-java-driver</artifactId>
      <version>7.0.0</version>
    </dependency>
  </dependencies>
</project>
