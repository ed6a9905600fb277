<!-- Stock RocketMQ clients and mqadmin against RaftMQ: see ../test-java. -Drocketmq.version chooses the clients' version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>raftmq</groupId>
  <artifactId>test-java</artifactId>
  <version>1</version>
  <packaging>jar</packaging>
  <properties>
    <rocketmq.version>4.9.4</rocketmq.version>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <dependencies>
    <!-- mqadmin; brings rocketmq-client of the same version. -->
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-tools</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
  </dependencies>
</project>
