<?xml version="1.0" encoding="UTF-8"?>
<!-- Only a list of jars, which tests/interop/clients/run.sh copies. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.dsvault</groupId>
  <artifactId>spring-for-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.springframework.cloud</groupId>
      <artifactId>spring-cloud-starter-vault-config</artifactId>
      <version>5.1.1</version>
    </dependency>
    <!-- Without Spring Boot's parent, Maven picks a release that Logback cannot use. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>
</project>
