# Only the client, without OpenTelemetry. An operation that ogen cannot generate is an error.
generator:
  features:
    disable_all: true
    enable: [paths/client]
