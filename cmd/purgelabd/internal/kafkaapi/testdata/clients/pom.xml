<!-- Apache Kafka's broker and tools, for the tests of make test-e2e SERVERS=kafka-clients. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>purgelab</groupId>
  <artifactId>kafka-clients-test</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>4.4.0</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>4.4.0</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>
