-------------------------------- MODULE Json --------------------------------
ndJsonDeserialize(file) == CHOOSE events : TRUE \* TLC replaces this with the method in Json.java
=============================================================================
