/** The drivers that every node has, by Docker's plugin type. Sorted as `docker info` shows them. */
export const drivers = {
  Log: ['fluentd', 'gelf', 'journald', 'json-file', 'local', 'none', 'syslog'],
  Network: ['bridge', 'host', 'ipvlan', 'macvlan', 'null', 'overlay'],
  Volume: ['local'],
} as const;
