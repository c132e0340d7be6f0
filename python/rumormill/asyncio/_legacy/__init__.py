"""The deprecated mode, in which all hosts share one process and the standard library is patched."""
