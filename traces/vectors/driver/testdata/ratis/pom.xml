<!-- The jars that RatisAdapter.java needs. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>purgelab</groupId>
  <artifactId>ratis-vector-adapter</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.ratis</groupId><artifactId>ratis-server</artifactId><version>3.2.2</version></dependency>
    <dependency><groupId>org.apache.ratis</groupId><artifactId>ratis-metrics-default</artifactId><version>3.2.2</version></dependency>
  </dependencies>
</project>
